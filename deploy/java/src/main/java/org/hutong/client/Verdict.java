package org.hutong.client;

import java.util.Arrays;
import java.util.List;
import org.hutong.client.Request.Grade;

/** The verdict on a credential 核验结论 (docs/reference/reasons.md). */
public final class Verdict extends Json {
    /** Accept a credential only if it is VALID. Only INVALID counts against its holder. */
    public enum Result { VALID, INVALID, INDETERMINATE, NOT_READ }

    /** The reasons that describe a problem with the endpoint's data, not with the credential. */
    private static final List<String> MISSING_DATA_REASONS = Arrays.asList(
        "stale-data",
        "stale-accepted",
        "data-past-grace",
        "trust-list-unavailable",
        "verifier-not-ready",
        "clock-in-doubt");
    /**
     * These reasons are final if the endpoint is fresh, because an endpoint that answers
     * differently may simply not have seen the fork yet.
     */
    private static final List<String> FORK_REASONS = Arrays.asList("equivocation");

    Verdict(Json json) {
        super(json.members);
    }

    /** Returns the result. An unknown result is INDETERMINATE. */
    public Result result() {
        switch (String.valueOf(members.get("result"))) {
            case "valid":
                return Result.VALID;
            case "invalid":
                return Result.INVALID;
            case "not-read":
                return Result.NOT_READ;
            default:
                return Result.INDETERMINATE;
        }
    }

    /** Returns the reasons, each with code, zh, en and advice. */
    public List<Json> reasons() {
        return objects("reasons");
    }

    Grade grade() {
        // An unrecognised result may come from a gateway that has its own "result" member.
        if (result() == Result.INDETERMINATE && !"indeterminate".equals(members.get("result"))) {
            return Grade.MISSING_DATA;
        }

        return result() == Result.INVALID ? Grade.ADVERSE
            : hasAnyReason(FORK_REASONS) ? Grade.FORKED
            : hasAnyReason(MISSING_DATA_REASONS) ? Grade.MISSING_DATA
            : Grade.DECIDED;
    }

    private boolean hasAnyReason(List<String> codes) {
        return reasons().stream().anyMatch(reason -> codes.contains(reason.text("code")));
    }
}
