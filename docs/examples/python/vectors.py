"""Runs test vectors: python3 vectors.py PATH… (files, or directories that are searched for *.json)."""

import sys

sys.dont_write_bytecode = True  # before the imports below

import json
from base64 import b64decode
from datetime import datetime, timedelta
from pathlib import Path

import verdict
import view
from documents import NEWEST_VERSION
from encoding import Refused, time
from reader import Reader
from statuslog import subject_of

UNAVAILABLE = {"result": "unavailable", "reason": "unavailable"}
# These vectors describe a reader that does not implement format version 2.
VERSION_1_ONLY = {"F4-version-2.json", "V1-version-2-in-force.json"}


def decode(text):
    return b64decode(text, validate=True)


def offer(reader, item, now):
    """Offers one input, and returns "accepted" or the code of the refusal."""
    (kind,) = item.keys() & {"nationalList", "head", "evidence"}
    data = decode(item[kind]).ljust(item.get("padTo", 0), b" ")
    try:
        if kind == "nationalList":
            reader.accept_national_list(data, now)
        elif kind == "evidence":
            reader.accept_evidence(data)
        else:
            trust = decode(item["trustList"]) if "trustList" in item else None
            reader.accept_update(item["province"], data, trust, [decode(leaf) for leaf in item.get("leaves", ())], now)
    except Refused as refusal:
        return refusal.code

    return "accepted"


def status(province, query, valid_at):
    if not province or not province.available:
        return UNAVAILABLE

    if "subject" in query:
        subjects = [bytes.fromhex(query["subject"])]
    elif handles := [bytes.fromhex(query["handle"])] if "handle" in query else province.handles(query["identifier"]):
        subjects = [subject_of("handle", handle) for handle in handles]
    else:
        return UNAVAILABLE

    state = province.log.state(query["authority"], query["kind"], subjects, valid_at)
    if not state:
        return {"result": "none", "reason": province.standing}

    since = datetime(1970, 1, 1) + timedelta(seconds=state.since)
    return {"result": state.status, "reason": province.standing, "since": since.isoformat() + "Z"}


def anchor(province, query):
    if not province or query["id"] not in province.anchors:
        return {"result": "unavailable", "reason": ""}

    code = province.rejection(province.anchors[query["id"]])
    return {"result": "rejected" if code else "counts", "reason": code or ""}


def answer(reader, query, now):
    (kind,) = query.keys() & {"status", "anchor", "receipt", "credential"}
    argument, valid_at = query[kind], time(query["validAt"]) if "validAt" in query else now
    if kind == "receipt":
        return {"result": reader.judge_receipt(decode(argument)), "reason": ""}

    if kind == "credential":
        if query["format"] != "HT1":
            raise ValueError(f"unknown format {query['format']}")

        result, reasons = verdict.verify(reader, decode(argument), now, valid_at, query.get("acceptStale", False))
        return {"result": result, "reason": reasons[0] if reasons else ""}

    province = view.provinces(reader, now).get(argument["province"])
    return status(province, argument, valid_at) if kind == "status" else anchor(province, argument)


def comparisons(vector, newest_version):
    """Yields (what, got, want) for each input and each member of the answer."""
    yield "formatVersion", 1, vector["formatVersion"]
    reader = Reader(bytes.fromhex(vector["pin"]), map(decode, vector.get("subjectKeys", ())), newest_version)
    for index, item in enumerate(vector["inputs"]):
        yield f"inputs[{index}]", offer(reader, item, time(item.get("clock", vector["clock"]))), item["expect"]

    got = answer(reader, vector["query"], time(vector["clock"]))
    for member in "result", "reason", "since":
        yield member, got.get(member), vector.get(member)


def main(arguments):
    agree = disagree = unreadable = outside = 0
    for file in (
        file for path in map(Path, arguments) for file in (sorted(path.rglob("*.json")) if path.is_dir() else [path])
    ):
        try:
            vector = json.loads(file.read_bytes())
            if vector["query"].get("format") in ("OFD", "PDF"):
                outside += 1
                continue

            version = 1 if file.name in VERSION_1_ONLY else NEWEST_VERSION
            mismatches = [(what, got, want) for what, got, want in comparisons(vector, version) if got != want]
        except Exception as error:  # any error in a vector fails the run
            print(f"{file}: cannot be run: {error!r}")
            unreadable += 1
            continue

        for what, got, want in mismatches:
            print(f"{file}: {what}: got {got!r}, want {want!r}")

        agree, disagree = agree + (not mismatches), disagree + bool(mismatches)

    print(f"{agree} agree, {disagree} disagree, {unreadable} unreadable, {outside} outside the scope (OFD, PDF)")
    return 0 if agree and not disagree and not unreadable else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
