package org.hutong.client;

import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.ResultSetMetaData;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.ZoneId;
import java.util.TimeZone;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Reads a database for {@code hutong issuer sync}, which starts this class as a child process. It is not part of the
 * client's API. The only argument is the time zone, such as Asia/Shanghai or +08:00.
 *
 * <p>Standard input carries the JDBC address and then one statement after another, each as UTF-8 after its length in
 * four bytes. Standard output carries one JSON object per line:
 *
 * <pre>
 * {"ready":2}                              the version of this protocol; sent before the address is read
 * {"connected":true}                       the login has succeeded
 * {"columns":[{"name":"ZT","quotedName":"\"ZT\"","typeName":"VARCHAR","isTime":false}]}
 * {"row":["text"]}                         NULL is empty; a time has its offset, or else is local time in the zone
 * {"end":1}                                the number of rows; the transaction has been rolled back
 * {"error":{"step":"connect","sqlState":"08001","vendorCode":0,"exception":"java.sql.SQLException"}}
 * </pre>
 *
 * <p>The process exits after an error. When its input ends, it cancels any running statement and exits. It never prints
 * an exception's message, because drivers quote the address with its password, and the values of rows.
 */
final class JdbcReader {
    private static final int PROTOCOL_VERSION = 2;

    /** Bounds the memory: some drivers would otherwise load the whole result, and Oracle's would fetch ten rows. */
    private static final int FETCH_SIZE = 2000;

    /** A pipe does not interleave a write of this size with the warnings that the JVM itself prints. */
    private static final int ATOMIC_WRITE_BYTES = 4096;

    /** The longest wait for a driver to cancel a statement. The connector kills the process a second later. */
    private static final long CANCEL_TIMEOUT_MILLIS = 2000;

    /** The causes of an exception may form a cycle. */
    private static final int MAX_CAUSES = 16;

    private final OutputStream out =
            new BufferedOutputStream(new FileOutputStream(FileDescriptor.out), ATOMIC_WRITE_BYTES);
    private final BlockingQueue<String> requests = new LinkedBlockingQueue<>();

    /** What an error is attributed to: zone, driver, connect, query or times. */
    private String step;

    /** Null between statements. */
    private volatile Statement runningStatement;

    private JdbcReader() {}

    public static void main(String[] args) throws IOException {
        silenceDrivers();
        JdbcReader reader = new JdbcReader();
        try {
            reader.serve(args[0]);
        } catch (Throwable e) {
            reader.sendError(unwrapLoadFailure(e));
        } finally {
            Runtime.getRuntime().halt(1); // a driver's threads and shutdown hooks must not keep the process alive
        }
    }

    /** Discards whatever drivers print, such as a warning that quotes the address. */
    private static void silenceDrivers() {
        PrintStream nowhere = new PrintStream(new OutputStream() {
            @Override
            public void write(int b) {}
        });

        System.setOut(nowhere);
        System.setErr(nowhere);
    }

    private void serve(String zone) throws IOException, SQLException, InterruptedException {
        // Ctrl-C and systemd send their signal to this process too.
        Runtime.getRuntime().addShutdownHook(new Thread(this::cancelStatement, "shutdown"));
        new Thread(this::readRequests, "requests").start();
        sendLine("\n{\"ready\":" + PROTOCOL_VERSION + "}"); // the JVM may have left a line unfinished
        out.flush();
        String address = requests.take();

        step = "zone";
        setZone(zone);

        step = "driver";
        DriverManager.getDriver(address);

        step = "connect";
        Connection connection = connect(address);
        sendLine("{\"connected\":true}");
        out.flush();

        step = "query";
        JdbcTimes times = new JdbcTimes(connection);
        while (true) {
            long rowCount = sendResult(connection, times, requests.take());
            connection.rollback();
            sendLine("{\"end\":" + rowCount + "}");
            out.flush();
        }
    }

    /** Runs in its own thread, so that the process ends with the connector even while a driver hangs. */
    private void readRequests() {
        try (DataInputStream in = new DataInputStream(System.in)) {
            while (true) {
                byte[] request = new byte[in.readInt()];
                in.readFully(request);
                requests.add(new String(request, StandardCharsets.UTF_8));
            }
        } catch (IOException e) {
            cancelStatement(); // the connector has closed the pipe, or has died
        } finally {
            Runtime.getRuntime().halt(0);
        }
    }

    /**
     * A server does not notice a closed socket while a statement waits for a lock, and would keep the session.
     *
     * <p>A signal and the end of the input can arrive together, and the process ends when either caller returns.
     * PostgreSQL's driver returns at once from a second cancellation, so the second caller must wait for the first.
     */
    private synchronized void cancelStatement() {
        Statement statement = runningStatement;
        if (statement == null) {
            return;
        }

        FutureTask<Void> cancellation = new FutureTask<>(() -> {
            statement.cancel();
            return null;
        });

        new Thread(cancellation, "cancel").start();
        try {
            cancellation.get(CANCEL_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);
        } catch (ExecutionException | InterruptedException | TimeoutException e) {
            // The driver cannot cancel, or the server does not answer. Only closing the socket is left.
        }
    }

    /** Fails for an unknown zone, which -Duser.timezone would silently replace by GMT. */
    private static void setZone(String name) {
        TimeZone zone = TimeZone.getTimeZone(ZoneId.of(name));
        System.setProperty("user.timezone", zone.getID());
        TimeZone.setDefault(zone);
    }

    private static Connection connect(String address) throws SQLException {
        Connection connection = DriverManager.getConnection(address);
        connection.setTransactionIsolation(Connection.TRANSACTION_READ_COMMITTED);
        try {
            connection.setReadOnly(true);
        } catch (SQLException e) {
            // It is only a hint, which other drivers ignore. The read-only account is the protection.
        }

        connection.setAutoCommit(false);
        return connection;
    }

    /** Sends the columns and the rows of a statement, and returns the number of rows. */
    private long sendResult(Connection connection, JdbcTimes times, String sql) throws IOException, SQLException {
        String quote = connection.getMetaData().getIdentifierQuoteString().trim();
        try (Statement statement = connection.createStatement()) {
            runningStatement = statement;
            statement.setFetchSize(FETCH_SIZE);
            try (ResultSet rows = statement.executeQuery(sql)) {
                if (times.wouldMisread(rows.getMetaData())) {
                    step = "times";
                    throw new SQLException();
                }

                return sendRows(rows, times, sendColumns(rows.getMetaData(), quote));
            }
        } finally {
            runningStatement = null;
        }
    }

    /** Returns the kind of each column. */
    private JdbcTimes.Kind[] sendColumns(ResultSetMetaData columns, String quote) throws IOException, SQLException {
        JdbcTimes.Kind[] kinds = new JdbcTimes.Kind[columns.getColumnCount()];
        StringBuilder line = new StringBuilder("{\"columns\":[");
        for (int i = 0; i < kinds.length; i++) {
            kinds[i] = JdbcTimes.kindOf(columns, i + 1);
            String name = columns.getColumnLabel(i + 1);
            appendString(line.append(i == 0 ? "" : ",").append("{\"name\":"), name);
            appendString(line.append(",\"quotedName\":"), quote + name.replace(quote, quote + quote) + quote);
            appendString(line.append(",\"typeName\":"), columns.getColumnTypeName(i + 1));
            line.append(",\"isTime\":").append(kinds[i] != JdbcTimes.Kind.TEXT).append('}');
        }

        sendLine(line.append("]}"));
        return kinds;
    }

    private long sendRows(ResultSet rows, JdbcTimes times, JdbcTimes.Kind[] kinds) throws IOException, SQLException {
        StringBuilder line = new StringBuilder();
        long rowCount = 0;
        while (rows.next()) {
            line.setLength(0);
            line.append("{\"row\":[");
            for (int i = 0; i < kinds.length; i++) {
                appendString(line.append(i == 0 ? "" : ","), times.readText(rows, i + 1, kinds[i]));
            }

            sendLine(line.append("]}"));
            rowCount++;
        }

        return rowCount;
    }

    /** Returns the failure to load a class that has caused e, or else e. Drivers wrap it in an SQLException. */
    private static Throwable unwrapLoadFailure(Throwable e) {
        Throwable cause = e;
        for (int depth = 0; cause != null && depth < MAX_CAUSES; depth++) {
            if (cause instanceof ClassNotFoundException || cause instanceof UnsupportedClassVersionError) {
                return cause;
            }

            cause = cause.getCause();
        }

        return e;
    }

    private void sendError(Throwable e) throws IOException {
        StringBuilder line = new StringBuilder("{\"error\":{\"step\":");
        appendString(line, step);
        appendString(line.append(",\"exception\":"), e.getClass().getName());
        if (e instanceof SQLException) {
            appendString(line.append(",\"sqlState\":"), ((SQLException) e).getSQLState());
            line.append(",\"vendorCode\":").append(((SQLException) e).getErrorCode());
        }

        sendLine(line.append("}}"));
        out.flush();
    }

    /** Writes the line in one call, so that the buffer is only ever flushed between lines. */
    private void sendLine(CharSequence line) throws IOException {
        out.write(line.toString().concat("\n").getBytes(StandardCharsets.UTF_8));
    }

    /** Appends text as a JSON string. Null becomes the empty string. */
    private static void appendString(StringBuilder line, String text) {
        String value = text == null ? "" : text;
        int copiedTo = 0; // copying whole runs is much faster than appending each character
        line.append('"');
        for (int i = 0; i < value.length(); i++) {
            char c = value.charAt(i);
            if (c < ' ' || c == '"' || c == '\\') {
                line.append(value.substring(copiedTo, i)).append(String.format("\\u%04x", (int) c));
                copiedTo = i + 1;
            }
        }

        line.append(value.substring(copiedTo)).append('"');
    }
}
