import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import javax.security.auth.login.LoginException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.errors.SaslAuthenticationException;
import org.apache.kafka.common.errors.SslAuthenticationException;

/** Logs in for login.py: Login CA HOST:PORT,PROTOCOL,MECHANISM,USER,PASSWORD... Prints ok, refused or an error for each. */
public class Login {
    static String attempt(String ca, String[] c) throws IOException {
        Properties p = new Properties();
        p.put("bootstrap.servers", c[0]);
        p.put("security.protocol", c[1]);
        p.put("ssl.truststore.type", "PEM");
        p.put("ssl.truststore.location", ca);
        p.put("default.api.timeout.ms", "60000");
        p.put("request.timeout.ms", "60000");
        if (c[2].equals("OAUTHBEARER")) {
            Path token = Files.writeString(Files.createTempFile("token", ""), c[4]);
            token.toFile().deleteOnExit();
            System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", token.toUri().toString());
            System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.files", token.toString());
            p.put("sasl.mechanism", c[2]);
            p.put("sasl.oauthbearer.token.endpoint.url", token.toUri().toString());
            p.put("sasl.login.callback.handler.class",
                "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler");
            p.put("sasl.jaas.config",
                "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;");
        } else if (c[2].equals("GSSAPI")) {
            System.setProperty("java.security.krb5.conf", System.getenv("KRB5_CONFIG"));
            p.put("sasl.mechanism", c[2]);
            p.put("sasl.kerberos.service.name", "kafka");
            p.put("sasl.jaas.config", "com.sun.security.auth.module.Krb5LoginModule required doNotPrompt=true principal=\""
                + c[3] + "\" "
                + (c[4].endsWith(".keytab") ? "useKeyTab=true storeKey=true keyTab=\"" : "useTicketCache=true ticketCache=\"")
                + c[4] + "\";");
        } else if (c[1].startsWith("SASL")) {
            String module = c[2].equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
            p.put("sasl.mechanism", c[2]);
            p.put("sasl.jaas.config", "org.apache.kafka.common.security." + module + " required username=\"" + c[3]
                + "\" password=\"" + c[4] + "\";");
        }
        try (Admin admin = Admin.create(p)) {
            admin.listTopics().names().get();
            return "ok";
        } catch (ExecutionException e) {
            boolean refused = e.getCause() instanceof SaslAuthenticationException
                || e.getCause() instanceof SslAuthenticationException;
            return refused ? "refused" : e.getCause().toString();
        } catch (Exception e) {
            Throwable cause = e;
            while (cause.getCause() != null && !(cause instanceof LoginException))
                cause = cause.getCause();
            return cause instanceof LoginException ? "refused" : cause.toString();
        }
    }

    public static void main(String[] args) throws IOException {
        System.setProperty("org.apache.logging.log4j.level", "OFF"); // it would write between the answers
        for (int i = 1; i < args.length; i++)
            System.out.println(attempt(args[0], args[i].split(",", -1)));
    }
}
