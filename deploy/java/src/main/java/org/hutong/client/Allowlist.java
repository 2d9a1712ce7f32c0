package org.hutong.client;

import java.math.BigInteger;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The hosts that the client accepts from an address list (docs/formats/addresses.md). */
final class Allowlist {
    private static final Pattern DOMAIN = Pattern.compile("[a-z0-9.-]*(?<![^.])[a-z][a-z0-9-]*");
    private static final Pattern IP =
        Pattern.compile("((25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)(\\.(?!$)|$)){4}|[0-9a-f]*:[0-9a-f:]*");
    private static final Pattern URL =
        Pattern.compile("(https?)://([a-z0-9.-]+|\\[[0-9a-f:]+])(:\\d{1,5})?(/[\\w~-][\\w.~-]*+)*+");

    private final List<String> domains = new ArrayList<>();
    private final List<String> ipPrefixes = new ArrayList<>(); // in the format of toBitString

    /**
     * Parses a comma-separated list of domains, IP addresses and IP ranges. If text is null, the
     * allowlist is empty.
     */
    Allowlist(String text) {
        for (String part : text == null ? new String[0] : text.toLowerCase(Locale.ROOT).split(",", -1)) {
            String[] range = part.trim().split("/", 2);
            String bits = toBitString(range[0]);
            if (bits == null && DOMAIN.matcher(part.trim()).matches()) {
                domains.add(part.trim());
            } else if (bits != null && range.length == 1) {
                ipPrefixes.add(bits);
            } else if (bits != null && range[1].matches("\\d{1,3}") && Integer.parseInt(range[1]) < bits.length()) {
                ipPrefixes.add(bits.substring(0, 1 + Integer.parseInt(range[1])));
            } else {
                throw new IllegalArgumentException(
                    "invalid discover argument: expected a comma-separated list of domains, IP addresses or IP ranges");
            }
        }
    }

    boolean isEmpty() {
        return domains.isEmpty() && ipPrefixes.isEmpty();
    }

    /**
     * Reports whether url is a plain base URL with the given scheme and an allowed host. It does
     * not perform DNS lookups.
     */
    boolean allows(String scheme, String url) {
        Matcher parts = URL.matcher(url);
        if (!parts.matches() || !parts.group(1).equals(scheme)) {
            return false;
        }

        String host = parts.group(2);
        String bits = toBitString(host.replaceAll("[\\[\\]]", ""));
        if (bits != null) {
            return ipPrefixes.stream().anyMatch(bits::startsWith);
        }

        return domains.stream().anyMatch(d -> host.equals(d) || host.endsWith("." + d));
    }

    /**
     * Returns the IP version (4 or 6) followed by the address in binary digits, or null if text is
     * not an IP address.
     */
    private static String toBitString(String text) {
        if (!IP.matcher(text).matches()) {
            return null;
        }

        try {
            byte[] ip = InetAddress.getByName(text.contains(":") ? "[" + text + "]" : text).getAddress();
            return (ip.length == 4 ? "4" : "6") + new BigInteger(1, ip).setBit(8 * ip.length).toString(2).substring(1);
        } catch (UnknownHostException malformed) {
            return null;
        }
    }
}
