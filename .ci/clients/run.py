"""Tests the Java client and both sharing dialects against real nodes.

Usage: python3 run.py PATH/TO/hutong. Needs a JDK and BouncyCastle ($BOUNCYCASTLE, by default Debian's).
"""

import contextlib
import json
import os
import re
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
import sharing

ROOT = Path(__file__).resolve().parents[2]
HUTONG = Path(sys.argv[1]).resolve()
BOUNCYCASTLE = os.environ.get("BOUNCYCASTLE", "/usr/share/java/bcprov.jar")


def run(*args, code=0, stdin=""):
    done = subprocess.run(args, input=stdin, capture_output=True, encoding="utf-8", errors="replace", timeout=300)
    assert done.returncode == code, f"{args}: exit code {done.returncode}, want {code}\n{done.stdout}{done.stderr}"
    return done.stdout


def hutong(line, code=0):
    return run(HUTONG, *line.split(), code=code)


def java(test, *args, library="", stdin=""):
    # GBK is the default on Chinese Windows. The client must not depend on the default.
    run(
        "java",
        "-Dfile.encoding=GBK",
        "-cp",
        "hutong-client.jar:tests:" + library,
        "org.hutong.client." + test,
        *args,
        stdin=stdin,
    )
    print("ok  Java:", test)


@contextlib.contextmanager
def running(line, **options):
    with subprocess.Popen([HUTONG, *line.split()], stdout=subprocess.PIPE, encoding="utf-8", **options) as process:
        try:
            yield process
        finally:
            process.terminate()


def test_against_demo(demo):
    steps, nodes = {}, []
    for line in map(json.loads, demo.stdout):
        steps[line["step"]] = line
        if line["step"] == "serving" and line["at"] == "310000":
            nodes.append(line["url"])

        if line["step"] == "console":
            break

    assert "console" in steps, "the demo ended early"
    tokens, documents = Path(steps["console"]["tokens"]), Path(steps["console"]["documents"])
    token = os.environ["HUTONG_TOKEN"] = (tokens / "officer.token").read_text().strip()
    authority = json.loads(sharing.send(nodes[0] + "/v1/authority", headers={"Authorization": "Bearer " + token}))[
        "authority"
    ]

    java("ClientTest", nodes[0], nodes[1], authority, documents)

    lines = sharing.exchanges(steps["sharing"], tokens, documents)
    sharing.play(steps["sharing"]["url"], lines)
    print(f"ok  Python: {len(lines) // 2} exchanges")
    java("SharingTest", steps["sharing"]["url"], stdin="\n".join(lines))


def free_base_port():
    """Returns a --base-port whose three ports for the first node are free."""
    for base in range(14000, 15000, 10):
        with contextlib.suppress(OSError):
            for offset in 1, 101, 1001:
                socket.create_server(("127.0.0.1", base + offset)).close()

            return base

    raise OSError("no free ports")


def test_batch_signer():
    """Starts another province, because the demo does not reveal its authorities' keys."""
    authority, base = "11310000002420084Y", free_base_port()
    node = f"http://127.0.0.1:{base + 1001}"
    hutong("national init --dir national test")
    hutong(f"province init 310000 --dir sh --nodes 1 --base-port {base} --plain-http")
    hutong("national admit --dir national sh/request.json")
    for key in 1, 2:
        hutong(f"national sign --dir national --key national/keys/national-{key}.pem --yes")

    hutong("province join --dir sh national/national.json")
    run(
        "javac",
        "-encoding",
        "UTF-8",
        "-cp",
        BOUNCYCASTLE,
        "-d",
        "example",
        *(ROOT / "docs/examples/java").glob("*.java"),
    )
    Path("police.json").write_text(
        run("java", "-cp", "example:" + BOUNCYCASTLE, "Hutong", "request", "310000", authority, "police", "police")
    )
    hutong("province anchor import --interval 0 --dir sh police.json --type 11100000000013338W011")
    os.environ["HUTONG_TOKEN"] = hutong(f"province access add police --out - --dir sh --authority {authority}").strip()
    Path("passphrase").touch(0o600)
    Path("passphrase").write_text(hutong("province pack --dir sh --show-passphrase"))
    hutong("node install sh/node-1.tar --dir sh-1 --passphrase-file passphrase")
    with running("node run --dir sh-1 --passphrase-file passphrase", stderr=subprocess.DEVNULL):
        hutong(f"status --ready --node {node} --wait 60s")
        hutong("province publish --yes --dir sh")
        key = re.search(r"^statusKey=(\w+)", Path("authority.properties").read_text(), re.MULTILINE)[1]
        java("SignerTest", node, authority, key, library=BOUNCYCASTLE)


with tempfile.TemporaryDirectory() as work:
    os.chdir(work)
    os.environ["HUTONG_PASSPHRASE"] = os.urandom(16).hex()
    run(ROOT / "deploy/java/build.sh", ".")
    run(
        "javac",
        "--release",
        "8",
        "-encoding",
        "UTF-8",
        "-cp",
        "hutong-client.jar:" + BOUNCYCASTLE,
        "-d",
        "tests",
        *(ROOT / "deploy/java/src/test").rglob("*.java"),
    )
    java("NearestTest")
    java("UploadTest")
    test_batch_signer()
    with running("demo --serve --json") as process:
        test_against_demo(process)
