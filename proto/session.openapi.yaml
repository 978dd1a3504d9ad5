openapi: 3.1.0
info:
  title: Préau's session API
  version: "1"
  description: |
    A portal asks any gate of its region who may enter. This is the JSON form of
    `preau/v1/session.proto`.

    Each call is safe to repeat. After a 503, or 5 s without an answer, call another gate.
    Ignore unknown fields of an answer, because a later release may add some.
  license:
    name: MIT or Apache-2.0
    identifier: MIT OR Apache-2.0
servers:
  - url: "{scheme}://{gate}"
    variables:
      scheme: {default: http, enum: [http, https]}
      gate: {default: "127.0.0.1:8090", description: The gate's `session_api.listen`.}
security:
  - secret: []

paths:
  /preau.v1.SessionService/Check:
    post:
      operationId: check
      summary: Decides about one request of a user.
      description: It also answers the requests below `/preau/`.
      parameters:
        - name: Prefer
          in: header
          description: With `wait=0`, one call of a portal at a time waits up to 4 s for a slot.
          schema: {type: string, examples: [wait=0]}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/CheckRequest"}
      responses:
        "200":
          description: The verdict.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/CheckResponse"}
        "400": {$ref: "#/components/responses/InvalidArgument"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "404": {$ref: "#/components/responses/NotFound"}
        "503": {$ref: "#/components/responses/Unavailable"}

  /preau.v1.SessionService/Acquire:
    post:
      operationId: acquire
      summary: Lets a user in, or gives them a place in the queue.
      description: A user who has either keeps it.
      parameters:
        - name: Prefer
          in: header
          description: With `wait=0`, the gate doesn't wait up to 4 s for a slot.
          schema: {type: string, examples: [wait=0]}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/AcquireRequest"}
      responses:
        "200":
          description: How the user stands, whether they are in or not.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AcquireResponse"}
        "400": {$ref: "#/components/responses/InvalidArgument"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "404": {$ref: "#/components/responses/NotFound"}
        "503": {$ref: "#/components/responses/Unavailable"}

  /preau.v1.SessionService/Touch:
    post:
      operationId: touch
      summary: Keeps the sessions of active users from becoming idle.
      description: It begins no session.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/TouchRequest"}
      responses:
        "200":
          description: The users whose session ends soon, or who have none.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TouchResponse"}
        "400": {$ref: "#/components/responses/InvalidArgument"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "404": {$ref: "#/components/responses/NotFound"}
        "503": {$ref: "#/components/responses/Unavailable"}

  /preau.v1.SessionService/Release:
    post:
      operationId: release
      summary: Ends a user's session, or gives up their place.
      description: The user may have neither. Wait for the answer before their next `Acquire`.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ReleaseRequest"}
      responses:
        "200":
          description: The user has no session and no place any more.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ReleaseResponse"}
        "400": {$ref: "#/components/responses/InvalidArgument"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "404": {$ref: "#/components/responses/NotFound"}
        "503": {$ref: "#/components/responses/Unavailable"}

components:
  securitySchemes:
    secret:
      type: http
      scheme: bearer
      description: The secret of one of the gate's `session_api.portals`.

  responses:
    InvalidArgument:
      description: A field is wrong, and begins the message. A request has at most 512 KiB.
      content:
        application/json:
          schema:
            $ref: "#/components/schemas/Error"
            properties: {code: {const: invalid_argument}}
    Unauthenticated:
      description: The secret is missing, or belongs to no portal.
      headers:
        WWW-Authenticate:
          required: true
          schema: {type: string, const: Bearer}
      content:
        application/json:
          schema:
            $ref: "#/components/schemas/Error"
            properties: {code: {const: unauthenticated}}
    NotFound:
      description: There is no such call. The path or the method is wrong.
      content:
        application/json:
          schema:
            $ref: "#/components/schemas/Error"
            properties: {code: {const: not_found}}
    Unavailable:
      description: |
        The gate has no lease, can't reach the gate that has the user, or can't confirm a
        `Release`. Call another one.
      content:
        application/json:
          schema:
            $ref: "#/components/schemas/Error"
            properties: {code: {const: unavailable}}

  schemas:
    User:
      type: string
      minLength: 1
      maxLength: 256
      description: |
        Opaque key of a user, such as a hash of their id. It has at most 256 bytes in UTF-8. All
        portals of the region share the keys.

    CheckRequest:
      type: object
      additionalProperties: false
      description: The gate also reads the names in Protobuf's JSON, such as `atWork`.
      properties:
        user:
          type: [string, "null"]
          description: Key of the user. Empty for a visitor who is not logged in, if there is a `uri`.
        class:
          type: [string, "null"]
          description: If it is empty or the pool lacks it, the gate's settings choose one.
        proof:
          type: [string, "null"]
          description: The `proof` of the last answer for this user. An invalid one is ignored.
        session:
          type: [string, "null"]
          description: Anything that differs from login to login, up to 256 bytes.
        unix_s:
          type: [integer, "null"]
          minimum: 0
          description: The portal's clock, in seconds since 1970.
        at_work:
          type: [boolean, "null"]
          description: As in `Acquire`.
        starts_work:
          type: [boolean, "null"]
          description: Whether the request starts a clock, and so must never pass late.
        method:
          type: [string, "null"]
          description: Method of the request; by default GET.
        uri:
          type: [string, "null"]
          description: Its path and query. Without them, the answer only says who is in.
        headers:
          type: [array, "null"]
          items: {type: string}
          description: "Its headers, each as `name: value`."
        body:
          type: [string, "null"]
          description: Its body, if the path is below `/preau/`.
        address:
          type: [string, "null"]
          description: IP address of the other end of the portal's connection.
        is_https:
          type: [boolean, "null"]
          description: Whether that connection has TLS.
        base:
          type: [string, "null"]
          description: Path below which the portal is mounted, such as `/ent`.
        was_active:
          type: [boolean, "null"]
          description: If set, the call begins no session, and says whether the user has been active.

    CheckResponse:
      type: object
      required: [passes, status, headers, body, proof, cache_s, ends_in_s]
      properties:
        passes:
          type: boolean
          description: Whether the portal should serve the request.
        status:
          type: integer
          minimum: 0
          description: Otherwise, the HTTP status to answer with.
        headers:
          type: array
          items: {type: string}
          description: "Headers to add to the answer in either case, each as `name: value`."
        body:
          type: string
          description: Body of the answer, if the request doesn't pass.
        proof:
          type: string
          description: The signed verdict, with the user's ticket or seat; may be empty.
        cache_s:
          type: integer
          minimum: 0
          description: Seconds for which the user's further requests may pass without a call.
        ends_in_s:
          type: [integer, "null"]
          minimum: 0
          description: Seconds until the session ends, once it is time to warn its user.

    AcquireRequest:
      type: object
      required: [user]
      additionalProperties: false
      description: The gate also reads `returnPath` and `atWork`, the names in Protobuf's JSON.
      properties:
        user: {$ref: "#/components/schemas/User"}
        class:
          type: [string, "null"]
          description: A class of the pool. By default the gate's `class`, or the first of normal priority.
        return_path:
          type: [string, "null"]
          description: |
            Path and query at the portal to which the waiting page sends the user in their turn.
            `/` replaces one that is empty, too long or no path.
        token:
          type: [string, "null"]
          description: The `token` of the last answer for this user. An invalid one is ignored.
        at_work:
          type: [boolean, "null"]
          description: |
            True if the user is at work, such as a quiz: their session's limits wait for up to the
            gate's `work_s`. False once they have handed it in. Without it, nothing changes.

    AcquireResponse:
      type: object
      required:
        [admitted, state, ask_in_s, left_s, ahead, wait_p50_s, wait_p90_s, wait_url, reason, token,
         may_submit]
      properties:
        admitted:
          type: boolean
          description: Whether the user is in.
        state:
          type: string
          enum: [seated, ending, waiting, before, paused, checking, no-entry, full, too-many]
          description: A user who is in is `seated` or `ending`.
        ask_in_s:
          type: integer
          minimum: 0
          description: |
            Seconds for which the answer holds. Ask again at the user's first request after that.
        left_s:
          type: [integer, "null"]
          minimum: 0
          description: |
            Seconds until the session ends however active the user is; null if no limit is known.
        ahead:
          type: [integer, "null"]
          minimum: 0
          description: |
            About how many users are ahead in the whole region: earlier ones of the same class, and
            those of classes with a higher priority. It is null if there is no order yet.
        wait_p50_s:
          type: [integer, "null"]
          minimum: 0
          description: Half of such users wait at most this long, in seconds; null if not known.
        wait_p90_s:
          type: [integer, "null"]
          minimum: 0
          description: Nine in ten wait at most this long, in seconds; null if not known.
        wait_url:
          type: string
          description: |
            Address of this user's waiting page, which keeps their place. Don't log it. Empty for a
            user who is in.
        reason:
          type: string
          description: The operator's reason why fewer users or none are admitted; may be empty.
        token:
          type: string
          description: Proof of the place or the session, for the next `Acquire`; may be empty.
        may_submit:
          type: boolean
          description: Whether to take the user's submissions, because they are in or just were.

    TouchRequest:
      type: object
      additionalProperties: false
      properties:
        users:
          type: [array, "null"]
          maxItems: 1000
          items: {$ref: "#/components/schemas/User"}
          description: Users who have been active.

    TouchResponse:
      type: object
      required: [ending]
      properties:
        ending:
          type: array
          items: {$ref: "#/components/schemas/EndingSession"}
          description: In the order of the request.

    EndingSession:
      type: object
      required: [user, left_s]
      properties:
        user: {$ref: "#/components/schemas/User"}
        left_s:
          type: integer
          minimum: 0
          description: Seconds until the end; 0 if the user has no session.

    ReleaseRequest:
      type: object
      required: [user]
      additionalProperties: false
      properties:
        user: {$ref: "#/components/schemas/User"}

    ReleaseResponse:
      type: object
      properties: {}

    Error:
      type: object
      required: [code, message]
      properties:
        code:
          type: string
          enum: [invalid_argument, unauthenticated, not_found, unavailable]
        message:
          type: string
          description: Details for people, in English.
