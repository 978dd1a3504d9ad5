"""Holds the session API's OpenAPI file against its proto file and a gate's answers.

Usage: session_openapi.py PROTO_FOLDER EXCHANGES.json
"""

import copy
import json
import sys
import tempfile
from pathlib import Path

import yaml
from google.protobuf.descriptor_pb2 import FieldDescriptorProto as Field
from google.protobuf.descriptor_pb2 import FileDescriptorSet
from grpc_tools import protoc
from openapi_core import OpenAPI
from openapi_core.testing import MockRequest, MockResponse
from openapi_spec_validator import validate

TYPES = {Field.TYPE_STRING: "string", Field.TYPE_BOOL: "boolean", Field.TYPE_UINT32: "integer"}
# The proto file names both. The first takes 16 million users, and no rate limit applies to portals.
UNREACHED_STATES = {"full", "too-many"}
HOST = "http://gate"


def compile_proto(folder):
    with tempfile.NamedTemporaryFile() as out:
        flags = [f"-I{folder}", f"--descriptor_set_out={out.name}", "preau/v1/session.proto"]
        assert protoc.main(["protoc", *flags]) == 0
        return FileDescriptorSet.FromString(out.read()).file[0]


def resolve(spec, schema):
    name = schema.get("$ref", "").rpartition("/")[2]
    return (name, spec["components"]["schemas"][name]) if name else (None, schema)


def check_field(spec, field, schema):
    name, schema = resolve(spec, schema)
    types = schema["type"] if isinstance(schema["type"], list) else [schema["type"]]
    assert "null" in types or not field.proto3_optional, f"{field.name} may be null"
    if field.label == Field.LABEL_REPEATED:
        assert types[0] == "array", f"{field.name} is a list"
        name, schema = resolve(spec, schema["items"])
        types = [schema["type"]]
    if field.type == Field.TYPE_MESSAGE:
        assert field.type_name == f".preau.v1.{name}", f"{field.name} is a {field.type_name}"
    else:
        assert types[0] == TYPES[field.type], f"{field.name} is a {TYPES[field.type]}"


def check_proto(spec, proto):
    for message in proto.message_type:
        described = spec["components"]["schemas"][message.name]["properties"]
        different = {field.name for field in message.field} ^ set(described)
        assert not different, f"only one file has {different} in {message.name}"
        for field in message.field:
            check_field(spec, field, described[field.name])
    [service] = proto.service
    calls = {f"/preau.v1.{service.name}/{call.name}": call for call in service.method}
    assert set(calls) == set(spec["paths"]), f"the calls are {set(calls)}"
    for path, call in calls.items():
        post = spec["paths"][path]["post"]
        bodies = {call.input_type: post["requestBody"], call.output_type: post["responses"]["200"]}
        for message, body in bodies.items():
            name, _ = resolve(spec, body["content"]["application/json"]["schema"])
            assert message == f".preau.v1.{name}", f"{path} has a {message}"


def check_exchanges(spec, exchanges):
    # The file lets answers grow, for clients of later releases. Today's may have nothing more.
    closed = copy.deepcopy(spec)
    for schema in closed["components"]["schemas"].values():
        if schema["type"] == "object":
            schema["additionalProperties"] = False
    api = OpenAPI.from_dict(closed)
    for it in exchanges:
        request = MockRequest(
            HOST, "post", it["path"], headers=it["request_headers"], data=it["request"].encode()
        )
        headers = it["headers"]
        response = MockResponse(it["body"].encode(), it["status"], headers, headers["content-type"])
        errors = list(api.iter_response_errors(request, response))
        assert not errors, f"{it}: {[error.__cause__ or error for error in errors]}"
        if it["status"] in (200, 400):
            errors = list(api.iter_request_errors(request))
            assert bool(errors) == (it["status"] == 400), f"the gate disagrees on {it}: {errors}"


def check_coverage(spec, exchanges):
    seen = {(it["path"], str(it["status"])) for it in exchanges}
    paths = spec["paths"].items()
    described = {(path, code) for path, it in paths for code in it["post"]["responses"]}
    assert seen == described, f"no answer was {described - seen}"
    states = spec["components"]["schemas"]["AcquireResponse"]["properties"]["state"]["enum"]
    unseen = set(states) - {json.loads(it["body"]).get("state") for it in exchanges}
    assert unseen == UNREACHED_STATES, f"no user was {unseen}"


def fails(check, *arguments):
    try:
        check(*arguments)
    except AssertionError:
        return True
    return False


def main():
    folder, exchanges = Path(sys.argv[1]), json.loads(Path(sys.argv[2]).read_text("utf-8"))
    spec = yaml.safe_load((folder / "session.openapi.yaml").read_text("utf-8"))
    proto = compile_proto(folder)
    validate(spec)
    check_proto(spec, proto)
    check_exchanges(spec, exchanges)
    check_coverage(spec, exchanges)

    # Both checks must notice a field that the file lacks.
    for message, field in [("AcquireResponse", "reason"), ("EndingSession", "left_s")]:
        lacking = copy.deepcopy(spec)
        del lacking["components"]["schemas"][message]["properties"][field]
        lacking["components"]["schemas"][message]["required"].remove(field)
        assert fails(check_proto, lacking, proto) and fails(check_exchanges, lacking, exchanges)


if __name__ == "__main__":
    main()
