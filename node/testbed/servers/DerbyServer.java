import com.sun.net.httpserver.HttpServer;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import org.apache.derby.drda.NetworkServerControl;

/**
 * Runs Derby's network server for the tests. Go has no driver for Derby, so a second port takes statements by HTTP.
 * The arguments are the two ports and the password.
 */
public class DerbyServer {
    public static void main(String[] args) throws Exception {
        System.setProperty("derby.connection.requireAuthentication", "true");
        System.setProperty("derby.authentication.provider", "BUILTIN");
        System.setProperty("derby.user.hutong", args[2]);
        Connection connection = DriverManager.getConnection("jdbc:derby:licences;create=true", "hutong", args[2]);

        InetAddress loopback = InetAddress.getByName("127.0.0.1");
        new NetworkServerControl(loopback, Integer.parseInt(args[0])).start(null);

        HttpServer http = HttpServer.create(new InetSocketAddress(loopback, Integer.parseInt(args[1])), 0);
        http.createContext("/", exchange -> {
            String statements = new String(exchange.getRequestBody().readAllBytes(), StandardCharsets.UTF_8);
            byte[] failure = execute(connection, statements).getBytes(StandardCharsets.UTF_8);
            exchange.sendResponseHeaders(200, failure.length == 0 ? -1 : failure.length);
            exchange.getResponseBody().write(failure);
            exchange.close();
        });

        http.start();
    }

    /** Runs statements that are separated by semicolons, and returns the first error, or the empty string. */
    private static String execute(Connection connection, String statements) {
        try (Statement statement = connection.createStatement()) {
            for (String sql : statements.split(";")) {
                statement.execute(sql);
            }

            return "";
        } catch (SQLException e) {
            return e.toString();
        }
    }
}
