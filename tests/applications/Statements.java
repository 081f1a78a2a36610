import org.apache.flink.table.api.EnvironmentSettings;
import org.apache.flink.table.api.TableEnvironment;

/** Runs statements of Flink SQL, and prints the rows of their results.
 *      Statements STATEMENT... */
class Statements {
    public static void main(String[] statements) {
        TableEnvironment sql = TableEnvironment.create(EnvironmentSettings.inStreamingMode());
        sql.getConfig().set("parallelism.default", "1");
        for (String statement : statements)
            sql.executeSql(statement).collect().forEachRemaining(System.out::println);
    }
}
