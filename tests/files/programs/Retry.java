// Retry.java COMMAND...: runs COMMAND inside its first transaction. Tries that transaction three times on one connection, and then on a new one.
import java.sql.*;

public class Retry {
    public static void main(String[] command) throws Exception {
        Connection db = null;
        for (int attempt = 1; attempt <= 4; attempt++) {
            if (attempt == 1 || attempt == 4) {
                db = DriverManager.getConnection("jdbc:sqlite:app.db");
                db.setAutoCommit(false);
            }
            try (var statement = db.createStatement()) {
                statement.executeUpdate("INSERT INTO attempts VALUES (" + attempt + ")");
                if (attempt == 1) new ProcessBuilder(command).start().waitFor();
                db.commit();
                System.out.println("committed " + attempt);
            } catch (SQLException error) {
                try {
                    db.rollback();
                } catch (SQLException ignored) {
                    // SQLite has no transaction any more.
                }
            }
        }
    }
}
