"""Compiles the protocol into the wheel."""

import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class CompileProtocol(BuildHookInterface[Any]):
    """Writes descriptors, because generated code would need one version of protobuf."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        self.folder = TemporaryDirectory()
        out = Path(self.folder.name, "protocol.binpb")
        protoc = [sys.executable, "-m", "grpc_tools.protoc", "-Iproto", "--include_imports"]
        files = [f"--descriptor_set_out={out}", "preau/v1/restart.proto"]
        subprocess.run([*protoc, *files], cwd=self.root, check=True)
        build_data["force_include"][str(out)] = "preau_lease/protocol.binpb"
