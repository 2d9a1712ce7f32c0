package org.hutong.client;

import java.util.List;

/** The verdict on a credential 核验结论 (docs/reference/verdicts.md). */
public final class Verdict extends Json {
    /** Only VALID accepts a credential, and only INVALID counts against its holder. */
    public enum Result { VALID, INVALID, INDETERMINATE, NOT_READ }

    Verdict(Json json) {
        super(json.members);
    }

    /** Returns the result. An unknown result is INDETERMINATE. */
    public Result result() {
        switch (String.valueOf(members.get("result"))) {
            case "valid": return Result.VALID;
            case "invalid": return Result.INVALID;
            case "not-read": return Result.NOT_READ;
            default: return Result.INDETERMINATE;
        }
    }

    /** Returns the reasons, each with code, zh, en and advice. */
    public List<Json> reasons() {
        return objects("reasons");
    }
}
