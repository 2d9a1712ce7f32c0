"""The golden exchanges of GB/T 36906 and CertShare, and a Python client that replays them."""

import base64
import json
import re
import string
import urllib.request
from pathlib import Path

# The demo's files, with their verdict and their result in each dialect.
FILES = [
    ("driving.ofd", "valid", 0, 0),
    ("licence.ofd", "valid", 0, 0),
    ("copy.ofd", "valid", 0, 0),
    ("copy.pdf", "valid", 0, 0),
    ("altered.ofd", "invalid", 1, 7),
    ("revoked.jpg", "invalid", 3, 3),
]
VERIFY_FILE = """
/license/national/verifyfile {$HALL,"data":{"certificate":"$file"}}
{"head":{"status":"0","message":"成功"},"data":{"message":"…[$verdict]","result":"$national"}}
/CertShare/verifyFile {$HALL,"data":{"certTypeCode":"$type","content":"$file","contentType":"base64","useCause":"示例事项"}}
{"head":{"status":0,"message":"接口调用成功"},"data":{"message":"…[$verdict]","result":"$certshare"}}
"""


def send(url, body=None, headers=None):
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with direct.open(urllib.request.Request(url, body, headers or {}), timeout=60) as response:
        return response.read()


def verify(node, file):
    return json.loads(send(node + "/v1/verify", file, {"Content-Type": "application/octet-stream"}))


def exchanges(licence, tokens, documents):
    """Returns alternating requests and answers. The answer about a file must repeat the verdict of
    POST /v1/verify.
    """
    values = dict(licence)
    for name, file in ("LAW", "officer.token"), ("HALL", "requester.token"):
        values[name] = '"head":' + json.dumps({"accessId": "hall", "accessToken": (tokens / file).read_text().strip()})

    text = string.Template(Path(__file__).with_name("exchanges.txt").read_text("utf-8")).substitute(values)
    for name, result, national, certshare in FILES:
        file = (documents / name).read_bytes()
        verdict = verify(licence["url"], file)
        assert verdict["result"] == result, (name, verdict)
        text += string.Template(VERIFY_FILE).substitute(
            values,
            file=base64.b64encode(file).decode(),
            national=national,
            certshare=certshare,
            type=verdict["credential"]["type"],
            verdict=" ".join([result] + [reason["code"] for reason in verdict["reasons"]]),
        )

    return [line for line in text.splitlines() if line and not line.startswith("#")]


def play(node, lines):
    wrong = []
    for request, want in zip(lines[::2], lines[1::2]):
        path, body = request.split(" ", 1)
        got = send(node + path, body.encode(), {"Content-Type": "application/json"}).decode().strip()
        if not re.fullmatch(re.escape(want).replace("…", '[^"]*'), got):
            wrong.append(f"{path}\n   got {got[:1000]}\n  want {want}")
        elif '"content"' in got:
            content = json.loads(got)["data"]["content"]
            verdict = verify(node, send(content) if content.startswith("http:") else base64.b64decode(content))
            assert verdict["result"] == "valid" and "copy" in verdict["credential"], (path, verdict)

    assert not wrong, "\n".join(wrong)
