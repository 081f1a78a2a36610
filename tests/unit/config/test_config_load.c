#include "tests/unit/config/config_world.h"

/* Every setting of Kafka 4.4.0 exists, with the same type, default, importance and update mode. Only heartbeats are faster. */
TEST(config, settings_match_kafka)
{
    static const struct {
        enum config_resource resource;
        const char *name;
        enum config_type type;
        const char *preset;
        enum config_importance importance;
        enum config_update update;
    } facts[] = {
#define FACT(r, n, t, d, i, u)                                                                               \
    {.resource = CONFIG_##r,                                                                                 \
     .name = n,                                                                                              \
     .type = CONFIG_##t,                                                                                     \
     .preset = d,                                                                                            \
     .importance = CONFIG_##i,                                                                               \
     .update = CONFIG_##u},
#include "tests/wire/kafka_configs.inc"
    };

    for (size_t i = 0; i < sizeof(facts) / sizeof(facts[0]); i++) {
        enum config_id id = config_find(facts[i].resource, SLICE(facts[i].name));
        if (id == CONFIG_COUNT)
            test_fail(__FILE__, __LINE__, "no row for %s", facts[i].name);
        const struct config_row *row = config_row(id);
        bool same = row->preset && facts[i].preset ? strcmp(row->preset, facts[i].preset) == 0
                                                   : row->preset == facts[i].preset;
        same |= id == C_broker_heartbeat_interval_ms;
        if (!same || row->type != facts[i].type || row->importance != facts[i].importance ||
            row->update != facts[i].update)
            test_fail(__FILE__, __LINE__, "the row of %s differs", facts[i].name);
    }
}

/* A node's listeners must match its process.roles, and only a controller may be among the voters. */
TEST(config, listeners_and_voters_must_match_roles)
{
    static const struct {
        const char *roles, *listeners, *voters, *error; /* NULL: nothing is wrong */
    } rows[] = {
        {"broker", "PLAINTEXT://:9092", "voters=7@a:1", NULL},
        {"broker", "PLAINTEXT://:9092", "bootstrap.servers=a:1,b:1", NULL},
        {"broker", "PLAINTEXT://:9092", "voters=1@a:1", "process.roles lacks controller"},
        {"broker", "PLAINTEXT://:9092,CONTROLLER://:9093", "voters=7@a:1", "process.roles lacks controller"},
        {"controller", "CONTROLLER://:9093", "voters=1@a:1", NULL},
        {"controller", "CONTROLLER://:9093", "voters=7@a:1", "is missing"},
        {"controller", "PLAINTEXT://:9092", "voters=1@a:1", "must name one of listeners"},
        {"controller", "PLAINTEXT://:9092,CONTROLLER://:9093", "voters=1@a:1", "all must be in"},
        {"controller", "CONTROLLER://:9093", "bootstrap.servers=a:1,b:1", NULL},
        {"controller", "CONTROLLER://:9093", "voters=", "must contain a parseable set of controllers"},
        {"broker,controller", "PLAINTEXT://:9092,CONTROLLER://:9093", "voters=1@a:1", NULL},
        {"broker,controller", "CONTROLLER://:9093", "voters=1@a:1", "no listener is for clients"},
    };

    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        char roles[64], listeners[64], voters[96];
        const char *sets[] = {roles, listeners, voters, "node.id=1", "controller.listener.names=CONTROLLER"};
        struct small_world w;

        snprintf(roles, sizeof(roles), "process.roles=%s", rows[i].roles);
        snprintf(listeners, sizeof(listeners), "listeners=%s", rows[i].listeners);
        snprintf(voters, sizeof(voters), "controller.quorum.%s", rows[i].voters);
        small_world_init(&w);
        if (!small_load_bare(&w, NULL, sets, 5) != (rows[i].error != NULL) ||
            (rows[i].error && !text_contains(&w.why, rows[i].error)))
            test_fail(__FILE__, __LINE__, "row %zu: %.*s", i, STR(w.why));
        heap_drop(w.heap);
    }
}

/* The server.properties that Kafka ships for a combined broker and controller loads without warnings. */
TEST(config, the_stock_file_loads)
{
    struct small_world w;
    struct config *c;
    int n;
    const struct config_listener *l;

    small_world_init(&w);
    c = small_load_bare(
        &w,
        "# stock\nprocess.roles=broker,controller\nnode.id=1\n"
        "controller.quorum.bootstrap.servers=localhost:9093\n"
        "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\ninter.broker.listener.name=PLAINTEXT\n"
        "advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093\n"
        "controller.listener.names=CONTROLLER\n"
        "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,"
        "SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL\n"
        "num.network.threads=3\nnum.io.threads=8\nsocket.send.buffer.bytes=102400\n"
        "socket.receive.buffer.bytes=102400\nsocket.request.max.bytes=104857600\n"
        "log.dirs=/tmp/kraft-combined-logs\nnum.partitions=1\nnum.recovery.threads.per.data.dir=2\n"
        "offsets.topic.replication.factor=1\nshare.coordinator.state.topic.replication.factor=1\n"
        "share.coordinator.state.topic.min.isr=1\ntransaction.state.log.replication.factor=1\n"
        "transaction.state.log.min.isr=1\nlog.retention.hours=168\n"
        "log.segment.bytes=1073741824\nlog.retention.check.interval.ms=300000\n",
        NULL, 0);
    if (!c)
        test_fail(__FILE__, __LINE__, "%.*s", STR(w.why));
    CHECK_EQ(w.warned.len, 0);
    CHECK_EQ(config_int(c, C_num_io_threads), 8);
    CHECK_STR(config_log_dirs(c).v[0], "/tmp/kraft-combined-logs");
    CHECK_STR(config_metadata_dir(c), "/tmp/kraft-combined-logs");
    l = config_listeners(c, &n);
    CHECK_EQ(n, 2);
    CHECK_STR(l[0].name, "PLAINTEXT");
    CHECK_STR(l[0].host, "");
    CHECK_STR(l[0].advertised_host, "localhost");
    CHECK_EQ(l[0].advertised_port, 9092);
    CHECK(l[0].advertised && !l[0].controller);
    CHECK(!l[1].advertised && l[1].controller);
    heap_drop(w.heap);
}

/* All invalid values are reported together, each with its file, line, name, value and reason. */
TEST(config, bad_values_are_reported_with_their_line)
{
    struct small_world w;

    small_world_init(&w);
    CHECK(!small_load(&w, "# one\nnum.partitions=many\nlog.dirs=/a\nlog.cleanup.policy=compact,melt\n"));
    CHECK(text_contains(&w.why, "server.properties:2: num.partitions=many: it must be a whole number"));
    CHECK(text_contains(&w.why, "server.properties:4: log.cleanup.policy=compact,melt: it must be one of"));
    CHECK(!small_load(&w, "num.partitions=0\n"));
    CHECK(text_contains(&w.why, "it must be at least 1"));
    CHECK(!small_load(&w, "num.serving.threads=1001\n"));
    CHECK(text_contains(&w.why, "num.serving.threads=1001: it must be between 0 and 1000"));
    heap_drop(w.heap);
}

/* An unknown setting doesn't stop the start. It gets a warning that suggests the most similar known name. */
TEST(config, an_unknown_setting_gets_a_warning_with_a_suggestion)
{
    struct small_world w;

    small_world_init(&w);
    CHECK(small_load(&w, "\nnum.io.thread=4\nsomething.else.entirely.yes=1\n"));
    CHECK(text_contains(
        &w.warned, "server.properties:2: there is no setting num.io.thread; did you mean num.io.threads?"));
    CHECK(text_contains(&w.warned, "there is no setting something.else.entirely.yes\n"));
    heap_drop(w.heap);
}

/* A setting that has no effect in weir is accepted, with a warning unless it has its default value. */
TEST(config, settings_without_effect_warn)
{
    struct small_world w;

    small_world_init(&w);
    CHECK(small_load(&w, "queued.max.requests=500\nbackground.threads=20\n"));
    CHECK(text_contains(&w.warned, "server.properties:2: background.threads has no effect: disk threads do"));
    CHECK(!text_contains(&w.warned, "queued.max.requests"));
    heap_drop(w.heap);
}

/* A listener can have its own connection limits: its name is case-insensitive, and dynamic values override the file. Invalid listener
 * settings are refused with a reason. */
TEST(config, listeners_have_limits_of_their_own)
{
    struct small_world w;
    struct config *c, *with;
    struct config_entry own = {SLICE("listener.name.plaintext.max.connections"), SLICE("4")};
    int n;

    small_world_init(&w);
    c = small_load(&w, "listener.name.PlainText.max.connections=7\n"
                       "listener.name.plaintext.max.connection.creation.rate=3\n");
    CHECK(c);
    CHECK_EQ(config_listeners(c, &n)[0].connections_max, 7);
    CHECK_EQ(config_listeners(c, &n)[0].creation_rate, 3);
    with = config_with_dynamic(c, NULL, 0, &own, 1);
    CHECK_EQ(config_listeners(with, &n)[0].connections_max, 4);
    config_drop(with);
    CHECK(!small_load(&w, "listener.name.plaintext.max.connections=-1\n"));
    CHECK(text_contains(&w.why, "it must be at least 0"));
    heap_drop(w.heap);
}

/* Per-listener settings also work for a listener named SSL, although "ssl." then occurs twice in their names. */
TEST(config, a_listener_named_ssl_has_settings_of_its_own)
{
    struct small_world w;
    const struct config *c = small_config(&w, "listeners=SSL://:9092,CONTROLLER://:9093\n"
                                              "listener.name.ssl.ssl.client.auth=required\n");

    CHECK_STR(config_listener_value(c, "SSL", "ssl.client.auth"), "required");
    heap_drop(w.heap);
}

#define SASL_LISTENER "listeners=SASL_SSL://:9092,CONTROLLER://:9093\n"
#define TOKENS        SASL_LISTENER "sasl.enabled.mechanisms=OAUTHBEARER\n"

static const struct {
    const char *file, *error; /* NULL: nothing is wrong */
} securities[] = {
    {TOKENS, "needs sasl.oauthbearer.expected.issuer"},
    {TOKENS "listener.name.sasl_ssl.sasl.oauthbearer.expected.issuer=me\n",
     "needs sasl.oauthbearer.expected.audience"},
    {TOKENS "sasl.oauthbearer.expected.issuer=me\nlistener.name.sasl_ssl.oauthbearer.sasl.oauthbearer."
            "expected.audience=k\n",
     NULL},
    {TOKENS "sasl.oauthbearer.allow.unverified.issuer=true\n", "needs sasl.oauthbearer.expected.audience"},
    {TOKENS
     "sasl.oauthbearer.allow.unverified.issuer=true\nsasl.oauthbearer.allow.unverified.audience=TRUE \n",
     NULL},
    {"ssl.endpoint.identification.algorithm=true\n", "it must be empty or https"},
    {"ssl.endpoint.identification.algorithm=\n", NULL},
    {SASL_LISTENER "listener.name.sasl_ssl.ssl.endpoint.identification.algorithm=none\n",
     "it must be empty or https"},
    {"ssl.client.auth=\n", "it must be one of"},
    {"secure=yes\n", "it must be true or false"},
    {"super.users=User:a;admin\n", "it must be principals"},
};

/* The node refuses to start with an invalid security setting, or with OAUTHBEARER but no expected issuer and audience. */
TEST_EACH(config, invalid_security_stops_the_start, securities)
{
    struct small_world w;

    small_world_init(&w);
    CHECK_EQ(small_load(&w, row->file) != NULL, row->error == NULL);
    CHECK(!row->error || text_contains(&w.why, row->error));
    heap_drop(w.heap);
}

/* An empty compression.type is refused with INVALID_CONFIG, and so is a client-metrics `match` whose regular expression is too large. */
TEST(config, values_that_would_crash_a_node_are_refused)
{
    struct small_world w;
    const struct config *c;
    char why[512];

    small_world_init(&w);
    c = small_load(&w, "");
    CHECK_EQ(
        config_check(c, CONFIG_TOPIC, SLICE("t"), SLICE("compression.type"), SLICE(""), why, sizeof(why)),
        E_INVALID_CONFIG);
    CHECK_EQ(config_check(c, CONFIG_CLIENT_METRICS, SLICE("s"), SLICE("match"), SLICE("client_id=(a?){3000}"),
                          why, sizeof(why)),
             E_INVALID_CONFIG);
    heap_drop(w.heap);
}

/* Per-listener settings and client settings are parsed like the broker's own: for example, spaces around a value are removed. */
TEST(config, listener_and_client_settings_are_normalised)
{
    struct small_world w;
    const struct config *c;
    struct arena a;
    char why[256];

    small_world_init(&w);
    arena_init(&a, w.heap, SIZE_MAX);
    c = small_load(&w, SASL_LISTENER "listener.name.sasl_ssl.ssl.client.auth=required \n"
                                     "listener.name.sasl_ssl.ssl.enabled.protocols=TLSv1.2\t, TLSv1.3\n");
    CHECK_STR(config_listener_value(c, "SASL_SSL", "ssl.client.auth"), "required");
    CHECK_STR(config_listener_value(c, "SASL_SSL", "ssl.enabled.protocols"), "TLSv1.2,TLSv1.3");
    CHECK_STR(config_client_value("security.protocol", "sasl_ssl ", &a, why, sizeof(why)), "SASL_SSL");
    CHECK_STR(config_client_value("ssl.endpoint.identification.algorithm", "https ", &a, why, sizeof(why)),
              "https");
    CHECK(!config_client_value("ssl.endpoint.identification.algorithm", "true", &a, why, sizeof(why)));
    heap_drop(w.heap);
}

/* broker.id has the same value as node.id. */
TEST(config, node_and_broker_id_are_one)
{
    struct small_world w;
    struct config *c;

    small_world_init(&w);
    c = small_load(&w, "");
    CHECK(c && config_int(c, C_broker_id) == config_int(c, C_node_id));
    heap_drop(w.heap);
}

#define SECURITY "org.apache.kafka.common.security."

enum fate { STARTS, WARNS, STOPS };

static const struct {
    const char *file;
    enum fate fate;
    const char *reason;
} fates[] = {
    {"authorizer.class.name=com.example.Authorizer", STOPS, "clients could do what it forbids"},
    {"create.topic.policy.class.name=com.example.Policy", STOPS, "Leave the setting out"},
    {"principal.builder.class=com.example.Builder", STOPS, "names and rights of others"},
    {"remote.log.storage.system.enable=true", STOPS, "would be lost"},
    {"ssl.engine.factory.class=x", STOPS, "could accept connections"},
    {"ssl.trustmanager.algorithm=Spiffe", STOPS, "could accept some"},
    {"ssl.enabled.protocols=TLSv13", STOPS, "it must be one of"},
    {"listener.name.plaintext.principal.builder.class=x", STOPS, "names and rights of others"},
    {"listener.name.plaintext.plain.sasl.server.callback.handler.class=x", STOPS, "could log in"},
    {"listener.name.plaintext.ssl.client.auht=required", STOPS, "did you mean ssl.client.auth?"},
    {"listener.name.plaintxt.ssl.client.auth=required", STOPS, "there is no such listener"},
    {"listener.name.plaintext.client.auth=required", STOPS, "there is no such setting"},
    {"listeners=OUT://:9092,CONTROLLER://"
     ":9093\nlistener.security.protocol.map=OUT:SSL,SSL:SSL,CONTROLLER:PLAINTEXT\n"
     "listener.name.ssl.ssl.client.auth=required",
     STOPS, "name the listener instead, such as OUT"},
    {"config.providers.file.param.allowed.path=/run", STOPS, "only parameter is allowed.paths"},
    {"config.providers=env\nssl.key.password=${evn:SECRET}", STOPS, "doesn't list that NAME"},
    {"metric.reporters=com.example.Reporter", WARNS, "metrics.listener serves the metrics"},
    {"group.share.assignors=com.example.Assignor", WARNS, "its assignor is named simple"},
    {"remote.log.storage.manager.class.name=Plugin", WARNS, "needs no plug-in"},
    {"sasl.login.connect.timeout.ms=5", WARNS, "fetches no tokens"},
    {"num.io.threads=many\nnum.io.threads=2000", WARNS, "num.serving.threads"},
    {"replica.selector.class=com.example.Selector", WARNS, "consumers read from the leader"},
    {"ssl.enabled.protocols=TLSv1.2,TLSv1.1,TLSv1", WARNS,
     "values other than TLSv1.2,TLSv1.3 have no effect"},
    {"listener.name.plaintext.num.network.threads=1", WARNS, "num.serving.threads"},
    {"listener.name.plaintext.sasl.login.callback.handler.class=x", WARNS, "can't run Java classes"},
    {"listener.name.plaintext.num.partitions=1", WARNS, "can be set for a single listener"},
    {"listener.name.other.max.connections=1", WARNS, "there is no such listener"},
    {"listener.name.sasl_ssl.ssl.client.auth=required", WARNS, "this node doesn't have that listener"},
    {SASL_LISTENER "ssl.client.auth=required", WARNS, "also applies to the SASL_SSL listener"},
    {SASL_LISTENER "ssl.client.auth=required\nlistener.name.sasl_ssl.ssl.client.auth=none", STARTS, NULL},
    {"group.share.max.size=200\nmetric.reporters=\ncreate.topic.policy.class.name=", STARTS, NULL},
    {"principal.builder.class=" SECURITY "authenticator.DefaultKafkaPrincipalBuilder", STARTS, NULL},
    {"listener.name.plaintext.oauthbearer.sasl.server.callback.handler.class=" SECURITY
     "oauthbearer.OAuthBearerValidatorCallbackHandler",
     STARTS, NULL},
};

/* A setting stops the start only if ignoring it could lose data or weaken security. Any other that weir doesn't use gets one warning. */
TEST_EACH(config, a_setting_stops_the_start_only_if_ignoring_it_is_dangerous, fates)
{
    struct small_world w;
    int warnings = 0;

    small_world_init(&w);
    CHECK_EQ(small_load(&w, row->file) == NULL, row->fate == STOPS);
    for (size_t i = 0; i < w.warned.len; i++)
        warnings += w.warned.p[i] == '\n';
    CHECK_EQ(warnings, row->fate == WARNS);
    CHECK(!row->reason || text_contains(row->fate == STOPS ? &w.why : &w.warned, row->reason));
    heap_drop(w.heap);
}

/* The part of a value that has no effect never reaches the code that reads the setting. If nothing is left, the default counts. */
TEST(config, the_ignored_part_of_a_value_is_left_out)
{
    struct small_world w;
    const struct config *c =
        small_config(&w, "ssl.enabled.protocols=TLSv1, TLSv1.2\nreplica.selector.class=x\n"
                         "listener.name.plaintext.ssl.enabled.protocols=TLSv1.1\n"
                         "group.consumer.assignors=com.example.Assignor,range\n");

    CHECK_STR(config_listener_value(c, "CONTROLLER", "ssl.enabled.protocols"), "TLSv1.2");
    CHECK_STR(config_listener_value(c, "PLAINTEXT", "ssl.enabled.protocols"), "TLSv1.2,TLSv1.3");
    CHECK_STR(config_str(c, C_replica_selector_class), "");
    CHECK_STR(config_list(c, C_group_consumer_assignors).v[0], "range");
    heap_drop(w.heap);
}

/* An error or a warning never shows a password, nor a stray line of a key. */
TEST(config, errors_hide_passwords)
{
    struct small_world w;

    small_world_init(&w);
    CHECK(!small_load(&w, "sasl.jaas.config=geheim ${env:NOPE}\ndelegation.token.secret.key=geheim\n"
                          "ssl.keystore.key=-----BEGIN\nMIIEvgeheim+IBADAN\n"));
    CHECK(text_contains(&w.why, "[hidden]") && !text_contains(&w.why, "geheim"));
    CHECK(text_contains(&w.warned, "server.properties:4: ") && !text_contains(&w.warned, "geheim"));
    heap_drop(w.heap);
}

/* Configuration files are parsed as java.util.Properties parses them. */
TEST(config, properties_syntax)
{
    struct small_world w;
    struct config *c = small_config(&w, "! comment\r\n  broker.rack : a\\tb\\u00e9\\ud83d\\ude00 \n"
                                        "log.dirs = /a,\\\n    /b\\,\\\r\n  \\ /c\nnum\\.partitions 7\n"
                                        "delete.topic.enable=true\ndelete.topic.enable=FALSE\nlog.dir:=x");
    struct config_list dirs = config_log_dirs(c);

    CHECK_STR(config_str(c, C_broker_rack), "a\tb\u00e9\U0001F600");
    CHECK_EQ(dirs.n, 3);
    CHECK_STR(dirs.v[1], "/b");
    CHECK_STR(dirs.v[2], "/c");
    CHECK_EQ(config_int(c, C_num_partitions), 7);
    CHECK(!config_bool(c, C_delete_topic_enable));
    CHECK_STR(config_list(c, C_log_dir).v[0], "=x");
    CHECK(!small_load(&w, "a=1\nbroker.rack=\\u00x1\n"));
    CHECK(text_contains(&w.why, "line 2"));
    heap_drop(w.heap);
}

/* A byte-order mark at the start of a file is ignored. */
TEST(config, a_byte_order_mark_is_skipped)
{
    struct small_world w;

    CHECK_EQ(config_int(small_config(&w, "\xef\xbb\xbfnum.partitions=9\n"), C_num_partitions), 9);
    heap_drop(w.heap);
}

/* A value given with --set overrides the file. */
TEST(config, set_overrides_the_file)
{
    struct small_world w;
    const char *sets[] = {"num.partitions=9", "broken"};
    struct config *c;

    small_world_init(&w);
    c = small_load_bare(&w,
                        "process.roles=broker,controller\nnode.id=4\ncontroller.listener.names=CONTROLLER\n"
                        "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\ncontroller.quorum.voters=4@h:9093\n"
                        "num.partitions=3\n",
                        sets, 1);
    CHECK(c);
    CHECK_EQ(config_int(c, C_num_partitions), 9);
    CHECK(!small_load_bare(&w, NULL, sets, 2));
    CHECK(text_contains(&w.why, "--set broken"));
    heap_drop(w.heap);
}

/* Combinations of settings that Kafka refuses are refused here too. */
TEST(config, conflicting_settings_are_refused)
{
    static const struct {
        const char *text, *error;
    } bad[] = {
        {"listeners=PLAINTEXT://:9092", "controller.listener.names"},
        {"listeners=PLAINTEXT://:9092,CONTROLLER://:9092", "the port 9092 is used twice"},
        {"listeners=PLAINTEXT://h:9092,PLAINTEXT://i:9094,CONTROLLER://:9093",
         "the name PLAINTEXT is used twice"},
        {"listeners=FOO://:9092,CONTROLLER://:9093", "names no protocol for FOO"},
        {"listener.security.protocol.map=PLAINTEXT:TLS,CONTROLLER:PLAINTEXT", "must be PLAINTEXT, SSL"},
        {"listeners=PLAINTEXT:9092,CONTROLLER://:9093", "name://host:port"},
        {"listeners=CONTROLLER://:9093", "no listener is for clients"},
        {"listeners=PLAINTEXT://0.0.0.0:9092,CONTROLLER://:9093", "0.0.0.0"},
        {"advertised.listeners=PLAINTEXT://0.0.0.0:9092", "0.0.0.0"},
        {"advertised.listeners=FOO://a:1", "isn't in listeners"},
        {"inter.broker.listener.name=FOO", "inter.broker.listener.name"},
        {"queued.max.request.bytes=5", "queued.max.request.bytes"},
        {"broker.id=2", "the same"},
        {"log.retention.hours=0", "log.retention.ms"},
        {"log.roll.ms=0", "log.roll.ms"},
        {"max.connections.per.ip=0", "max.connections.per.ip"},
        {"max.connections.per.ip.overrides=127.0.0.1:5,foo", "host:count"},
        {"client.rack.ranges=10.0.0.0/8=a,10.1.0.0/16", "range=rack"},
        {"client.rack.ranges=10.0.0.0/33=a", "range=rack"},
        {"log.cleaner.dedupe.buffer.size=1", "1 MiB"},
        {"controller.quorum.voters=7@a:1", "is missing"},
        {"controller.quorum.voters=1@a:1,2@b:0", "2@b:0 isn't a valid address"},
        {"controller.quorum.voters=1@:1,2@b:1", "1@:1"},
        {"controller.quorum.voters=1@a:1,2@b:1,1@c:1", "node 1 is listed twice"},
        {"controller.quorum.voters=1@a:1,2@a:1,3@a:1,4@a:1,5@a:1,6@a:1,7@a:1,8@a:1", "at most 7"},
        {"controller.quorum.voters=a:1", "id@host:port"},
        {"controller.quorum.voters=1@a:1,2@b:1\nlistener.security.protocol.map=PLAINTEXT:PLAINTEXT,"
         "CONTROLLER:SASL_SSL\n"
         "sasl.mechanism.controller.protocol=SCRAM-SHA-256",
         "use PLAIN between them"},
        {"log.dirs=", "must not be empty"},
        {"log.dirs= , ", "must not be empty"},
        {"min.insync.replicas=0", "at least 1"},
        {"compression.gzip.level=0", "between 1 and 9, or -1"},
        {"log.cleaner.min.cleanable.ratio=1.1", "between 0 and 1"},
    };
    struct small_world w;

    small_world_init(&w);
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        if (small_load(&w, bad[i].text))
            test_fail(__FILE__, __LINE__, "loaded: %s", bad[i].text);
        if (!text_contains(&w.why, bad[i].error))
            test_fail(__FILE__, __LINE__, "%s: %.*s", bad[i].text, STR(w.why));
    }
    CHECK(small_load(&w, "listeners=plaintext://[::1]:9092,CONTROLLER://:9093"));
    CHECK(small_load(&w, "max.connections.per.ip=0\nmax.connections.per.ip.overrides=127.0.0.1:5,::1:6"));
    CHECK(small_load(&w, "log.retention.hours=-1\nlog.retention.bytes=-7"));
    heap_drop(w.heap);
}
