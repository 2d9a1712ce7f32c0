package org.hutong.client;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.ResultSetMetaData;
import java.sql.SQLException;
import java.sql.Statement;
import java.sql.Timestamp;
import java.sql.Types;
import java.time.DateTimeException;
import java.time.OffsetDateTime;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeFormatterBuilder;
import java.util.TimeZone;

/** Turns the times of one session into text for {@link JdbcReader}. Java's default zone is that of --zone. */
final class JdbcTimes {
    /** How the values of a column are read. */
    enum Kind {
        TEXT,
        LOCAL_TIME,
        /** PostgreSQL's timestamptz, which stores no offset. */
        INSTANT,
        TIME_WITH_OFFSET
    }

    // Oracle's driver does not use Types.TIMESTAMP_WITH_TIMEZONE.
    private static final int ORACLE_TIMESTAMP_WITH_TIME_ZONE = -101;
    private static final int ORACLE_TIMESTAMP_WITH_LOCAL_TIME_ZONE = -102;

    // Roughly the years 1 and 10003, in milliseconds since 1970.
    private static final long MIN_TIME = -62_200_000_000_000L;
    private static final long MAX_TIME = 253_500_000_000_000L;

    // Roughly the years 1902 and 9998. A time outside them is a placeholder, which an offset would disguise.
    private static final long MIN_TIME_WITH_OFFSET = -2_140_000_000_000L;
    private static final long MAX_TIME_WITH_OFFSET = 253_350_000_000_000L;

    /** As PostgreSQL prints it, which the connector parses fastest. */
    private static final DateTimeFormatter OFFSET_FORMAT = new DateTimeFormatterBuilder()
            .append(DateTimeFormatter.ISO_LOCAL_DATE)
            .appendLiteral(' ')
            .append(DateTimeFormatter.ISO_LOCAL_TIME)
            .appendOffset("+HHmm", "+00")
            .toFormatter();

    private static final String SAMPLE_TIME = "2020-01-15 12:00:00";

    /** The session has another zone than Java, so its TIMESTAMP values are not in Java's zone. */
    private final boolean hasOtherSessionZone;

    /** The driver converts from a zone of its own choice, even the types that have no zone. */
    private final boolean shiftsLocalTimes;

    /** The zone in which the server's other clients see an INSTANT, and so may have written a day as its midnight. */
    private final ZoneId serverZone;

    /** Tests a driver of the MySQL family. Its protocol sends no zone with a time, so the driver has to guess. */
    JdbcTimes(Connection connection) throws SQLException {
        serverZone = findServerZone(connection);
        if (!"`".equals(connection.getMetaData().getIdentifierQuoteString())) {
            hasOtherSessionZone = false;
            shiftsLocalTimes = false;
            return;
        }

        String sql = "SELECT TIMESTAMPDIFF(SECOND, UTC_TIMESTAMP(), NOW()), CAST('" + SAMPLE_TIME
                + "' AS DATETIME) LIMIT 1"; // the LIMIT overrides sql_select_limit
        try (Statement statement = connection.createStatement();
                ResultSet row = statement.executeQuery(sql)) {
            row.next();
            hasOtherSessionZone = row.getInt(1) * 1000 != TimeZone.getDefault().getOffset(System.currentTimeMillis());
            shiftsLocalTimes = row.getTimestamp(2).getTime() != Timestamp.valueOf(SAMPLE_TIME).getTime();
        }
    }

    /**
     * PostgreSQL's driver replaces the session's zone by Java's, and only a superuser can read the server's own. But
     * initdb gives the log the same zone.
     */
    private static ZoneId findServerZone(Connection connection) throws SQLException {
        if (!connection.getMetaData().getDatabaseProductName().matches("(?i).*(postgres|kingbase|gauss).*")) {
            return ZoneId.systemDefault();
        }

        try (Statement statement = connection.createStatement();
                ResultSet row = statement.executeQuery("SELECT current_setting('log_timezone')")) {
            row.next();
            return ZoneId.of(row.getString(1));
        } catch (SQLException | DateTimeException e) {
            return ZoneId.systemDefault();
        } finally {
            connection.rollback();
        }
    }

    /** Reports whether a time in one of the columns would be off by the difference between two zones. */
    boolean wouldMisread(ResultSetMetaData columns) throws SQLException {
        for (int column = 1; column <= columns.getColumnCount(); column++) {
            boolean isInSessionZone = "TIMESTAMP".equalsIgnoreCase(columns.getColumnTypeName(column));
            if (isInSessionZone && hasOtherSessionZone) {
                return true;
            }

            if (kindOf(columns, column) != Kind.TEXT && shiftsLocalTimes) {
                return true;
            }
        }

        return false;
    }

    static Kind kindOf(ResultSetMetaData columns, int column) throws SQLException {
        switch (columns.getColumnType(column)) {
            case Types.DATE:
            case ORACLE_TIMESTAMP_WITH_LOCAL_TIME_ZONE: // the session has Java's zone
                return Kind.LOCAL_TIME;
            case Types.TIMESTAMP: // PostgreSQL's driver gives both its types this number
                boolean hasZone = "timestamptz".equalsIgnoreCase(columns.getColumnTypeName(column));
                return hasZone ? Kind.INSTANT : Kind.LOCAL_TIME;
            case Types.TIMESTAMP_WITH_TIMEZONE:
            case ORACLE_TIMESTAMP_WITH_TIME_ZONE:
                return Kind.TIME_WITH_OFFSET;
            default:
                return Kind.TEXT;
        }
    }

    /**
     * Returns a value as text, or null. The driver's own text of a time may be 30-JUN-26. The offset matters, because the
     * connector takes midnight for a whole day, both as written and in --zone.
     */
    String readText(ResultSet rows, int column, Kind kind) throws SQLException {
        if (kind == Kind.TEXT) {
            return rows.getString(column);
        }

        Timestamp time = rows.getTimestamp(column);
        if (time == null) {
            return null;
        }

        long millis = time.getTime();
        if (millis < MIN_TIME || millis > MAX_TIME) {
            return rows.getString(column); // such as PostgreSQL's "infinity"
        }

        Timestamp plain = new Timestamp(millis); // a driver's subclass may override toString
        plain.setNanos(time.getNanos());
        if (kind == Kind.LOCAL_TIME || millis < MIN_TIME_WITH_OFFSET || millis > MAX_TIME_WITH_OFFSET) {
            return plain.toString();
        }

        ZoneId zone = kind == Kind.INSTANT ? serverZone : readOffset(rows, column);
        return OFFSET_FORMAT.format(plain.toInstant().atZone(zone));
    }

    private static ZoneId readOffset(ResultSet rows, int column) {
        try {
            return rows.getObject(column, OffsetDateTime.class).getOffset();
        } catch (SQLException | AbstractMethodError e) {
            return ZoneId.systemDefault(); // the driver is older than JDBC 4.2, but its instant is right
        }
    }
}
