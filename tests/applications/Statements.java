import org.apache.flink.table.api.EnvironmentSettings;
import org.apache.flink.table.api.TableEnvironment;

/** Starts scripts of Flink SQL, each in a session of its own. Like Flink's SQL client, it carries out SET itself.
 *      Statements SCRIPT... */
class Statements {
    public static void main(String[] scripts) {
        for (String script : scripts) {
            TableEnvironment sql = TableEnvironment.create(EnvironmentSettings.inStreamingMode());
            sql.getConfig().set("parallelism.default", "1");
            for (String statement : script.split(";\n")) {
                if (statement.startsWith("SET"))
                    sql.getConfig().set(statement.split("'")[1], statement.split("'")[3]);
                else
                    sql.executeSql(statement);
            }
        }
        System.out.println("all scripts have started");
    }
}
