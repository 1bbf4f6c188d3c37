// Count.java NAME: numbers its entries, on one connection without autocommit.
import java.nio.file.*;
import java.sql.*;

public class Count {
    public static void main(String[] arguments) throws SQLException {
        var db = DriverManager.getConnection("jdbc:sqlite:app.db");
        db.setAutoCommit(false);
        while (!Files.exists(Path.of("over"))) {
            try (var statement = db.createStatement()) {
                int n = statement.executeQuery("SELECT ifnull(max(n), 0) + 1 FROM entries").getInt(1);
                statement.executeUpdate("INSERT INTO entries VALUES (" + n + ", '" + arguments[0] + "')");
                db.commit();
                System.out.println(n + " " + arguments[0]);
            } catch (SQLException error) {
                if (error.getErrorCode() != 5) throw error;
                db.rollback();
            }
        }
    }
}
