package org.hutong.client;

import java.io.IOException;

/**
 * A node or mirror. Its AddressBook guards the fields that change. Times are those of
 * AddressBook.now.
 */
final class Address {
    /**
     * In the order of preference. AWAITED is only a rank: the probe is late, or the address was
     * down and is being probed.
     */
    enum Health { FRESH, STALE, AWAITED, DOWN }

    final String base;
    final boolean given; // by the caller; otherwise learnt from a list

    boolean untrusted; // the caller or a list says that it is no node
    Boolean saysMirror; // null until it has said what it is
    String region;
    Health health = Health.FRESH;
    IOException error; // why it is down, or has not said what it is
    long tripMillis = Integer.MAX_VALUE;
    long checked = -1;
    long due = Long.MAX_VALUE; // of the next probe
    long probing = -1; // start of the running probe

    Address(String base, boolean given) {
        this.base = base;
        this.given = given;
    }

    String scheme() {
        return base.substring(0, base.indexOf(':'));
    }

    boolean isMirror() {
        return untrusted || Boolean.TRUE.equals(saysMirror);
    }

    boolean isNode() {
        return saysMirror != null && !isMirror();
    }

    /** Orders regions as seen from own: the same one, the same city, an unknown one, any other. */
    static int distance(String own, String other) {
        if (own == null || own.equals(other)) {
            return 0;
        }

        return other == null ? 2 : other.startsWith(own.substring(0, 4)) ? 1 : 3;
    }
}
