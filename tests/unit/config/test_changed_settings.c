/* What changes of a broker's settings do in a whole node, and which ones it refuses. */
#include "broker/request/internal.h"
#include "net/client/client_security.h"
#include "proto/schema/Fetch.h"
#include "tests/unit/config/settings_world.h"
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

enum { INVALID_CONFIG = 40, INVALID_REQUEST = 42, TO_CONTROLLER = 1 /* a connection */ };
#define PLAIN_LOGIN                                                                                          \
    "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"u\" password=\"new\" "
#define SECURE "listener.name.secure."

static int16_t set(struct node_world *w, const char *name, const char *value)
{
    return node_alter(w, 0, CONFIG_BROKER, "1", name, value);
}

/* Code that reads a dynamic setting from node->config stops the process, so no test can pass with it. */
TEST(changed_settings, the_config_of_the_start_refuses_dynamic_settings)
{
    struct node_world *w = node_world_new(1, 1, NULL, 0);
    int status;

    if (fork() == 0) {
        signal(SIGABRT, SIG_DFL);
        close(STDERR_FILENO);
        (void)config_int(w->whole->node->config, C_producer_id_expiration_ms);
        _exit(0);
    }
    CHECK(wait(&status) > 0 && WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
    node_world_drop(w);
}

/* After producer.id.expiration.ms has been raised, a late retry is still recognized. */
TEST(changed_settings, producers_expire_by_the_new_value)
{
    const char *const sets[] = {"producer.id.expiration.ms=1000", "log.retention.check.interval.ms=200"};
    const struct node_batch batch = {.producer_id = 7, .n = 1};
    struct node_world *w = node_world_new(1, 1, sets, 2);

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    CHECK_EQ(set(w, "producer.id.expiration.ms", "86400000"), 0);
    CHECK_EQ(node_produce(w, "t", 0, &batch)->base_offset, 0);
    node_run(w, 40000);
    CHECK_EQ(node_produce(w, "t", 0, &batch)->base_offset, 0);
    CHECK_EQ(set(w, "producer.id.expiration.ms", "1000"), 0);
    node_run(w, 40000);
    CHECK_EQ(node_produce(w, "t", 0, &batch)->base_offset, 1);
    node_world_drop(w);
}

/* A shorter log.cleaner.backoff.ms also ends the back-off that has begun. */
TEST(changed_settings, cleaner_does_not_sleep_through_a_change)
{
    const struct node_setting compacted[] = {{"segment.ms", "1"}, {"cleanup.policy", "compact"}};
    struct node_world *w = node_world_new(1, 1, (const char *[]){"log.cleaner.backoff.ms=86400000"}, 1);
    struct FetchResponse_PartitionData *fetched;
    struct batch_view first;

    CHECK_EQ(node_topic(w, "t", 1, compacted, 2), 0);
    for (int i = 0; i < 3; i++) {
        CHECK_EQ(
            node_produce(w, "t", 0, &(struct node_batch){.producer_id = -1, .n = 1, .key = "k"})->error_code,
            0);
        node_run(w, 10);
    }
    CHECK_EQ(set(w, "log.cleaner.backoff.ms", "100"), 0);
    node_run(w, 2000);
    fetched = node_fetched(node_request(w, 0, 12, node_fetch_in(w, 0, "t", 0, 0, 0, 0)));
    CHECK_OK(batch_next(&fetched->records, &first));
    CHECK_EQ(first.base_offset, 1);
    node_world_drop(w);
}

/* A broker refuses stores and mechanisms that it can't use, or with which brokers couldn't connect to each other. */
TEST(changed_settings, security_changes_keep_brokers_connected)
{
    struct node_world *w = node_world_new(1, 1, NULL, 0);

    node_add_secure_listener(w);
    CHECK_EQ(set(w, SECURE "ssl.keystore.location", "/missing"), INVALID_REQUEST);
    CHECK_EQ(set(w, SECURE "ssl.keystore.location", "/b.pem"), INVALID_REQUEST);
    CHECK_EQ(set(w, SECURE "ssl.truststore.location", "/b.crt"), INVALID_REQUEST);
    CHECK_EQ(set(w, SECURE "sasl.enabled.mechanisms", "PLAIN"), INVALID_REQUEST);
    CHECK_EQ(set(w, SECURE "ssl.client.auth", "required"), 0);
    CHECK_EQ(set(w, SECURE "ssl.truststore.location", "/both.crt"), 0);
    CHECK_EQ(set(w, SECURE "ssl.keystore.location", "/b.pem"), 0);
    CHECK_EQ(set(w, SECURE "ssl.truststore.location", "/b.crt"), 0);
    node_world_drop(w);
}

static void check_only_plain_is_used(const struct node *node)
{
    const struct net_listener *secure = &node->net_shared->net_listeners[2];

    CHECK(!sasl_is_enabled(secure->security->sasl, SASL_GSSAPI));
    CHECK_EQ(client_security_login(node->to_brokers)->mechanism, SASL_PLAIN);
}

/* Changed security settings hold for the listener and for the broker's own connections, also after a restart. */
TEST(changed_settings, security_changes_outlast_a_restart)
{
    struct node_world *w = node_world_new(1, 1, NULL, 0);

    node_add_secure_listener(w);
    CHECK_EQ(set(w, "sasl.mechanism.inter.broker.protocol", "PLAIN"), 0);
    CHECK_EQ(set(w, SECURE "sasl.enabled.mechanisms", "PLAIN"), 0);
    node_run(w, 100);
    check_only_plain_is_used(w->whole->node);
    node_world_stop(w);
    node_world_start(w);
    check_only_plain_is_used(w->whole->node);
    node_world_drop(w);
}

/* A broker refuses a list of passwords that lacks the one with which brokers log in. */
TEST(changed_settings, brokers_keep_their_password)
{
    struct node_world *w = node_world_new(1, 1, NULL, 0);

    node_add_secure_listener(w);
    CHECK_EQ(set(w, "sasl.mechanism.inter.broker.protocol", "PLAIN"), 0);
    CHECK_EQ(set(w, SECURE "plain.sasl.jaas.config", PLAIN_LOGIN "user_u=\"p\";"), INVALID_REQUEST);
    CHECK_EQ(set(w, SECURE "plain.sasl.jaas.config", PLAIN_LOGIN "user_u=\"new\";"), 0);
    node_world_drop(w);
}

static void overwrite_and_await_reload(struct node_world *w, const char *path, const char *with)
{
    char content[8192];
    size_t len;

    CHECK_OK(sim_file_read(w->sim, 1, with, 0, content, sizeof(content), &len));
    CHECK_OK(sim_file_put(w->sim, 1, path, content, len));
    node_run(w, 31000);
}

/* A broker uses an overwritten key store only once it trusts the certificate itself. */
TEST(changed_settings, an_overwritten_certificate_must_be_trusted)
{
    struct node_world *w = node_world_new(1, 1, NULL, 0);
    const struct tls_context *first;

    node_add_secure_listener(w);
    first = client_security_tls(w->whole->node->to_brokers);
    overwrite_and_await_reload(w, "/a.pem", "/b.pem");
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_net_certificates_new), 0);
    CHECK(client_security_tls(w->whole->node->to_brokers) == first);
    overwrite_and_await_reload(w, "/a.crt", "/both.crt");
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_net_certificates_new), 1);
    CHECK(client_security_tls(w->whole->node->to_brokers) != first);
    node_world_drop(w);
}

/* If a stored setting would cut a broker off, it starts with those of its file, and the setting can be corrected. */
TEST(changed_settings, a_bad_stored_value_can_be_corrected)
{
    struct node_world *w = node_world_new(1, 1, NULL, 0);

    node_add_secure_listener(w);
    CHECK_EQ(set(w, SECURE "ssl.truststore.location", "/both.crt"), 0);
    overwrite_and_await_reload(w, "/both.crt", "/b.crt");
    node_world_stop(w);
    node_world_start(w);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_net_certificates_new), 0);
    CHECK_EQ(set(w, SECURE "ssl.truststore.location", "/a.crt"), 0);
    node_run(w, 100);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_net_certificates_new), 1);
    node_world_drop(w);
}

static void cut_connection(struct loop *loop, void *wire)
{
    wire_cut(wire);
}

static void dial_controller(struct loop *loop, void *wire)
{
    const struct addr to = sim_addr(1, WEIR_NODE_CONTROL_PORT);

    wire_dial(wire, &to);
}

static void connect_to_controller(struct node_world *w)
{
    CHECK(sim_call(w->sim, w->client, LOOP_NET, cut_connection, &w->wires[TO_CONTROLLER]));
    node_run(w, 100);
    CHECK(sim_call(w->sim, w->client, LOOP_NET, dial_controller, &w->wires[TO_CONTROLLER]));
    node_run(w, 2000);
}

/* Through a controller, directories can be uncordoned, but not cordoned. */
TEST(changed_settings, a_controller_only_uncordons)
{
    struct node_world *w = node_world_new(1, 2, NULL, 0);

    connect_to_controller(w);
    CHECK_EQ(node_alter(w, TO_CONTROLLER, CONFIG_BROKER, "1", "cordoned.log.dirs", "*"), INVALID_CONFIG);
    CHECK_EQ(set(w, "cordoned.log.dirs", "/data/0, /data/1"), 0);
    CHECK_EQ(node_alter(w, TO_CONTROLLER, CONFIG_BROKER, "1", "cordoned.log.dirs", "/data/1"), 0);
    CHECK_EQ(node_alter(w, TO_CONTROLLER, CONFIG_BROKER, "1", "cordoned.log.dirs", "/data/0"),
             INVALID_CONFIG);
    CHECK_EQ(node_alter(w, TO_CONTROLLER, CONFIG_BROKER, "1", "cordoned.log.dirs", ""), 0);
    node_world_drop(w);
}

/* A node that is only a controller has dynamic settings of its own. */
TEST(changed_settings, a_controller_has_its_own)
{
    struct node_world *w = node_world_new(1, 1, NULL, 0);

    node_world_stop(w);
    weir_node_new_disk(w->whole);
    w->whole->role = WEIR_NODE_CONTROLLER;
    weir_node_set(w->whole, "max.connections.per.ip=100");
    weir_node_start(w->whole);
    CHECK(sim_run(w->sim, weir_node_ready, w->whole, 60 * NS_PER_S));
    connect_to_controller(w);
    CHECK_EQ(node_alter(w, TO_CONTROLLER, CONFIG_BROKER, "1", "max.connections.per.ip", "7"), 0);
    CHECK_EQ(node_alter(w, TO_CONTROLLER, CONFIG_BROKER, "2", "max.connections.per.ip", "7"),
             err_wire(E_BROKER_ID_NOT_REGISTERED));
    node_run(w, 100);
    CHECK_EQ(w->whole->node->net_shared->limits.per_ip_max, 7);
    node_world_drop(w);
}
