package org.hutong.client;

import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Locale;
import java.util.Map;

/** A change of one credential's status (docs/spec.md). The setters return this event. */
public final class StatusEvent {
    /** 有效, 暂扣, 撤销, 注销, 失效, 转出, 吊销, 已变更, 未激活, 其他. */
    public enum Status {
        VALID(1),
        SUSPENDED(2),
        RESCINDED(3),
        CANCELLED(4),
        LAPSED(5),
        TRANSFERRED(6),
        REVOKED(7),
        SUPERSEDED(8),
        NOT_ACTIVE(9),
        OTHER(99);

        final int number;

        Status(int number) {
            this.number = number;
        }
    }

    final String idMember;
    final String credentialId;
    final Status status;
    Instant effective;
    Instant expires;
    String reason;
    String sourceStatusCode;
    Map<Object, Object> successor;
    Map<Object, Object> corrects;

    private StatusEvent(String idMember, String credentialId, Status status) {
        this.idMember = idMember;
        this.credentialId = credentialId;
        this.status = status;
    }

    /** Creates an event for the credential with the given handle (32 hexadecimal digits). */
    public static StatusEvent ofHandle(String handle, Status status) {
        return new StatusEvent("handle", handle, status);
    }

    /**
     * Creates an event for the credential with the given identifier (证照标识). For a signed batch, use
     * ofSubject instead.
     */
    public static StatusEvent ofIdentifier(String identifier, Status status) {
        return new StatusEvent("identifier", identifier, status);
    }

    /**
     * Creates an event for the credential with the given subject (64 hexadecimal digits). The
     * credential's authority can obtain the subject from statusByIdentifier.
     */
    public static StatusEvent ofSubject(String subject, Status status) {
        return new StatusEvent("subject", subject, status);
    }

    /** Sets when the change took effect. The default is the time of signing. */
    public StatusEvent effective(Instant time) {
        effective = time.truncatedTo(ChronoUnit.SECONDS);
        return this;
    }

    /** Sets when the credential itself expires. */
    public StatusEvent expires(Instant time) {
        expires = time.truncatedTo(ChronoUnit.SECONDS);
        return this;
    }

    /** Sets the reason. Every province can read it, so it must be one of the manual's fixed terms. */
    public StatusEvent reason(String text) {
        reason = "".equals(text) ? null : text;
        return this;
    }

    /** Sets the source status code. Only "unlisted" is published; a signed batch with another is refused. */
    public StatusEvent sourceStatusCode(String code) {
        sourceStatusCode = "".equals(code) ? null : code;
        return this;
    }

    /** Sets the credential that replaces a TRANSFERRED or SUPERSEDED one. */
    public StatusEvent successor(String province, String subject) {
        successor = Json.map("province", province, "subject", subject);
        return this;
    }

    /** Reverses an earlier event about the credential. */
    public StatusEvent corrects(long position, long index) {
        corrects = Json.map("position", position, "index", index);
        return this;
    }

    Map<Object, Object> json() {
        return Json.map(
            idMember, credentialId,
            "status", status.name().toLowerCase(Locale.ROOT).replace('_', '-'),
            "effective", effective,
            "expires", expires,
            "reason", reason,
            "sourceStatusCode", sourceStatusCode,
            "successor", successor,
            "corrects", corrects);
    }
}
