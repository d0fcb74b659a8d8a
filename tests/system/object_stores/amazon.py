"""A small S3 server that follows Amazon's API reference where MinIO and moto are more forgiving."""

import re
from collections.abc import Callable
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Lock, Thread
from typing import NamedTuple, Self
from urllib.parse import parse_qsl, unquote, urlsplit
from uuid import uuid4

BUCKET, USER, SECRET = "archive", "archivist", "change-this-secret"
_MODIFIED = {"Last-Modified": "Thu, 01 Jan 2026 00:00:00 GMT", "ETag": '"1"'}


class Request(NamedTuple):
    action: str
    """The operation's name in the API reference."""
    key: str
    query: dict[str, str]
    headers: dict[str, str]
    body: bytes


class Reply(NamedTuple):
    status: int = 200
    body: str | bytes = b""
    headers: dict[str, str] = {}  # noqa: RUF012


def error(status: int, code: str) -> Reply:
    return Reply(status, f"<Error><Code>{code}</Code><Message>It failed.</Message></Error>")


@dataclass
class Stored:
    content: bytes
    metadata: dict[str, str] = field(default_factory=dict)


Fault = Callable[[Request], Reply | None]
"""Returns the reply that replaces the server's own, or None."""


class Amazon:
    """One bucket. Its attributes are the bucket's configuration, and the user's permissions."""

    def __init__(self) -> None:
        self.objects: dict[str, Stored] = {}
        self.requests: list[Request] = []
        self.fault: Fault = lambda _: None
        self.may_list = True
        self.is_versioned = False
        self.has_object_lock = False
        self.is_archived = False
        """Whether a lifecycle rule has moved all objects to Glacier."""
        self._delete_markers: set[str] = set()
        self._uploads: dict[str, tuple[dict[str, str], dict[int, bytes]]] = {}
        self._lock = Lock()
        self._server = ThreadingHTTPServer(("127.0.0.1", 0), _Handler)
        self._server.amazon = self
        self.url = f"http://127.0.0.1:{self._server.server_port}"

    def __enter__(self) -> Self:
        Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._server.shutdown()
        self._server.server_close()

    def respond(self, request: Request) -> Reply:
        with self._lock:
            self.requests.append(request)
            if f"Credential={USER}/" not in request.headers.get("authorization", ""):
                return error(403, "InvalidAccessKeyId")
            if "x-amz-security-token" in request.headers:  # this user's keys are not temporary
                return error(400, "InvalidToken")
            has_checksum = {"content-md5", "x-amz-checksum-sha256"} & request.headers.keys()
            if self.has_object_lock and request.action in ("PutObject", "UploadPart") and not has_checksum:
                return error(400, "InvalidRequest")
            return self.fault(request) or _ACTIONS[request.action](self, request)

    def _put(self, request: Request) -> Reply:
        if request.headers.get("if-none-match") == "*" and request.key in self.objects:
            return error(412, "PreconditionFailed")
        self.objects[request.key] = Stored(request.body, _metadata(request))
        return Reply(headers=_MODIFIED)

    def _get(self, request: Request) -> Reply:
        stored = self.objects.get(request.key)
        if stored is None:
            marker = {"x-amz-delete-marker": "true"} if request.key in self._delete_markers else {}
            missing = error(404, "NoSuchKey") if self.may_list else error(403, "AccessDenied")
            return missing._replace(headers=marker)
        if self.is_archived and request.action == "GetObject":
            return error(403, "InvalidObjectState")

        headers = _MODIFIED | stored.metadata
        if "range" not in request.headers:
            return Reply(200, stored.content, headers)
        first, last = map(int, re.findall(r"\d+", request.headers["range"]))
        if not (part := stored.content[first : last + 1]):
            return error(416, "InvalidRange")
        positions = f"bytes {first}-{first + len(part) - 1}/{len(stored.content)}"
        return Reply(206, part, headers | {"Content-Range": positions})

    def _copy(self, request: Request) -> Reply:
        source = unquote(request.headers["x-amz-copy-source"]).removeprefix(f"{BUCKET}/")
        if source not in self.objects:
            return error(404, "NoSuchKey")
        self.objects[request.key] = self.objects[source]
        return Reply(body="<CopyObjectResult><ETag>1</ETag></CopyObjectResult>")

    def _list(self, request: Request) -> Reply:
        if not self.may_list:
            return error(403, "AccessDenied")

        prefix = request.query.get("prefix", "")
        entries = {}
        for key in sorted(key for key in self.objects if key.startswith(prefix)):
            folder, slash, _ = key.removeprefix(prefix).partition("/")
            if slash and "delimiter" in request.query:
                entries[folder] = f"<CommonPrefixes><Prefix>{prefix}{folder}/</Prefix></CommonPrefixes>"
            else:
                entries[key] = (
                    f"<Contents><Key>{key}</Key><Size>{len(self.objects[key].content)}</Size>"
                    "<LastModified>2026-01-01T00:00:00.000Z</LastModified></Contents>"
                )
        return Reply(body=f"<ListBucketResult>{''.join(entries.values())}</ListBucketResult>")

    def _delete(self, request: Request) -> Reply:
        keys = re.findall("<Key>(.*?)</Key>", request.body.decode())
        for key in keys:
            self.objects.pop(key, None)
        self._delete_markers.update(keys if self.is_versioned else ())
        marker = "<DeleteMarker>true</DeleteMarker>" * self.is_versioned
        deleted = "".join(f"<Deleted><Key>{key}</Key>{marker}</Deleted>" for key in keys)
        return Reply(body=f"<DeleteResult>{deleted}</DeleteResult>")

    def _start_upload(self, request: Request) -> Reply:
        upload_id = uuid4().hex
        self._uploads[upload_id] = (_metadata(request), {})
        return Reply(
            body=f"<InitiateMultipartUploadResult><UploadId>{upload_id}</UploadId></InitiateMultipartUploadResult>"
        )

    def _upload_part(self, request: Request) -> Reply:
        self._uploads[request.query["uploadId"]][1][int(request.query["partNumber"])] = request.body
        checksum = {"x-amz-checksum-sha256": request.headers.get("x-amz-checksum-sha256", "")}
        return Reply(headers=_MODIFIED | checksum)

    def _complete_upload(self, request: Request) -> Reply:
        if request.query["uploadId"] not in self._uploads:
            return error(404, "NoSuchUpload")
        metadata, parts = self._uploads.pop(request.query["uploadId"])
        self.objects[request.key] = Stored(b"".join(parts[number] for number in sorted(parts)), metadata)
        result = f"<Key>{request.key}</Key><ETag>1</ETag>"
        return Reply(body=f"<CompleteMultipartUploadResult>{result}</CompleteMultipartUploadResult>")

    def _abort_upload(self, request: Request) -> Reply:
        return (
            Reply(204) if self._uploads.pop(request.query["uploadId"], None) else error(404, "NoSuchUpload")
        )


_ACTIONS = {
    "PutObject": Amazon._put,
    "GetObject": Amazon._get,
    "HeadObject": Amazon._get,
    "CopyObject": Amazon._copy,
    "ListObjectsV2": Amazon._list,
    "DeleteObjects": Amazon._delete,
    "CreateMultipartUpload": Amazon._start_upload,
    "UploadPart": Amazon._upload_part,
    "CompleteMultipartUpload": Amazon._complete_upload,
    "AbortMultipartUpload": Amazon._abort_upload,
}


def _metadata(request: Request) -> dict[str, str]:
    return {name: value for name, value in request.headers.items() if name.startswith("x-amz-meta-")}


def _action(method: str, query: dict[str, str], headers: dict[str, str]) -> str:
    if "uploadId" in query:
        return {"PUT": "UploadPart", "POST": "CompleteMultipartUpload", "DELETE": "AbortMultipartUpload"}[
            method
        ]
    if method == "POST":
        return "DeleteObjects" if "delete" in query else "CreateMultipartUpload"
    if "x-amz-copy-source" in headers:
        return "CopyObject"
    return "ListObjectsV2" if "list-type" in query else f"{method.title()}Object"


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self) -> None:
        url = urlsplit(self.path)
        query = dict(parse_qsl(url.query, keep_blank_values=True))
        headers = {name.lower(): value for name, value in self.headers.items()}
        key = unquote(url.path).removeprefix(f"/{BUCKET}").removeprefix("/")
        body = self.rfile.read(int(headers.get("content-length", 0)))
        reply = self.server.amazon.respond(
            Request(_action(self.command, query, headers), key, query, headers, body)
        )

        content = reply.body.encode() if isinstance(reply.body, str) else reply.body
        self.send_response(reply.status)
        for name, value in {**reply.headers, "Content-Length": len(content)}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(content)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve  # noqa: N815

    def log_message(self, *_: object) -> None:
        pass
