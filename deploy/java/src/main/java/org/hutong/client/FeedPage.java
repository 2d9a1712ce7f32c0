package org.hutong.client;

import java.util.List;

/** A page of status changes 状态变更 (docs/formats/http.md). Apply it in one transaction. */
public final class FeedPage extends Json {
    FeedPage(Json json) {
        super(json.members);
    }

    /**
     * Reports whether the caller must delete all rows of the province before it applies the changes.
     */
    public boolean requiresReset() {
        return text("reset") != null;
    }

    /**
     * Returns the changes in log order, each with authority, kind, subject and the resulting status.
     */
    public List<Json> changes() {
        return objects("changes");
    }

    /** Returns the cursor for the next request. */
    public String next() {
        return text("next");
    }

    /** Reports whether the caller's table is complete and fresh after this page. */
    public boolean isCurrent() {
        return !flag("more") && "fresh".equals(text("standing"));
    }
}
