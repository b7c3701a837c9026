import java.math.BigDecimal;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.Arrays;

/** Prints the table `kinds` as pgjdbc gives it. The connection comes from libpq's variables. */
public class ReadKinds {
    static void print(ResultSet rows) throws SQLException {
        var columns = rows.getMetaData();
        while (rows.next()) {
            for (int i = 1; i <= columns.getColumnCount(); i++) {
                Object value = rows.getObject(i) instanceof java.sql.Array array ? array.getArray() : rows.getObject(i);
                System.out.println(columns.getColumnLabel(i) + " " + columns.getColumnType(i) + " "
                        + Arrays.deepToString(new Object[] {value}));
            }
        }
    }

    public static void main(String[] arguments) throws SQLException {
        String url = "jdbc:postgresql://127.0.0.1:" + System.getenv("PGPORT") + "/postgres";
        try (var connection = DriverManager.getConnection(url, System.getenv("PGUSER"), System.getenv("PGPASSWORD"))) {
            connection.setAutoCommit(false);
            connection.setReadOnly(true);
            System.out.println(connection.getTransactionIsolation() + " " + connection.isValid(60) + " " + connection.getSchema());
            var all = connection.createStatement();
            all.setFetchSize(3);
            print(all.executeQuery("SELECT * FROM kinds ORDER BY id"));
            // The driver changes to binary formats after five runs.
            var lookup = connection.prepareStatement("SELECT * FROM kinds WHERE id = ?");
            var query = connection.prepareStatement("SELECT id FROM kinds WHERE amount > ? AND day < ? AND words <> ? ORDER BY id");
            for (int run = 0; run < 10; run++) {
                lookup.setInt(1, run % 5);
                print(lookup.executeQuery());
                query.setBigDecimal(1, new BigDecimal("-0.5"));
                query.setDate(2, java.sql.Date.valueOf("2030-01-01"));
                query.setString(3, "it's");
                print(query.executeQuery());
            }
            var tables = connection.getMetaData().getTables(null, "public", "kin%", new String[] {"TABLE"});
            while (tables.next()) System.out.println(tables.getString("TABLE_NAME"));
            var columns = connection.getMetaData().getColumns(null, "public", "kinds", null);
            while (columns.next()) System.out.println(columns.getString("COLUMN_NAME") + " " + columns.getString("TYPE_NAME"));
            connection.commit();
        }
    }
}
