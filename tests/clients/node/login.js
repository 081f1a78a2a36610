// Logs in for login.py: login.js CA HOST:PORT,PROTOCOL,MECHANISM,USER,PASSWORD...
// Prints ok, refused or an error for each.
const fs = require("fs");
const { Kafka, logLevel } = require("kafkajs");

async function attempt(ca, [broker, protocol, mechanism, username, password]) {
  const client = new Kafka({
    brokers: [broker],
    logLevel: logLevel.NOTHING,
    connectionTimeout: 60000,
    authenticationTimeout: 60000,
    retry: { retries: 0 },
    ssl: protocol.endsWith("SSL") && { ca: [fs.readFileSync(ca)], servername: "localhost" },
    sasl: !protocol.startsWith("SASL") ? undefined
      : mechanism === "OAUTHBEARER" ? { mechanism: "oauthbearer", oauthBearerProvider: async () => ({ value: password }) }
      : { mechanism: mechanism.toLowerCase(), username, password },
  });
  const admin = client.admin();
  try {
    await admin.connect();
    await admin.listTopics();
    return "ok";
  } catch (e) {
    // kafkajs doesn't read why a token is refused. It sends its next request, so the broker closes the connection.
    const refused = e.name === "KafkaJSSASLAuthenticationError" || /certificate/.test(e.message)
      || (mechanism === "OAUTHBEARER" && e.name === "KafkaJSConnectionClosedError");
    return refused ? "refused" : `${e.name} ${e.message}`;
  } finally {
    await admin.disconnect().catch(() => {});
  }
}

(async () => {
  for (const c of process.argv.slice(3)) console.log(await attempt(process.argv[2], c.split(",")));
  process.exit(0);
})();
