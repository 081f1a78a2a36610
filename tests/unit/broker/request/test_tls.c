/* TLS between a client and the listener of net_world, in the simulator. */
#include "broker/request/internal.h"
#include "net/client/client.h"
#include "net/client/client_security.h"
#include "net/tls_internal.h"
#include "proto/bigend.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/Metadata.h"
#include "proto/schema/SaslHandshake.h"
#include "tests/unit/broker/support/certificates.h"
#include "tests/unit/broker/support/net_world.h"
#include <openssl/ssl.h>

enum { CALLS = 40, TOPIC_BYTES = 10000 };

struct secure {
    struct net_world *w;
    struct certificate authority, server, client, foreign;
    char listener[8192]; /* the listener's settings, in the format of server.properties */
    const char *own[16]; /* the client's settings */
    const char *protocol, *mechanism;
    struct io *io;
    struct pool_queue dialing;
    struct client_security *security; /* NULL: client_run() makes one from `own` */
    struct client *client_;
    struct arena arena; /* of its calls */
    struct client_call *calls[CALLS];
    char name[100];
    int n_topics, n_calls, done;
    char why[300];
};

static void respond_with_topics(struct request *r)
{
    const struct MetadataRequest *in = r->in;
    struct MetadataResponse *out = r->out;
    struct secure *s = net_world_of(r)->test;

    snprintf(s->name, sizeof(s->name), "%.*s", STR(r->principal->name));
    PROTO_ARRAY_NEW(&r->arena, MetadataResponse_MetadataResponseTopic, out->topics, in->topics.n);
    for (int i = 0; i < in->topics.n; i++)
        out->topics.v[i].name = in->topics.v[i].name;
    request_respond(r);
}

static void setting_add(struct secure *s, const char *name, const char *value)
{
    size_t at = strlen(s->listener);

    at += (size_t)snprintf(s->listener + at, sizeof(s->listener) - at, "%s=", name);
    for (; *value; value++)
        at += (size_t)snprintf(s->listener + at, sizeof(s->listener) - at, *value == '\n' ? "\\n" : "%c",
                               *value);
    snprintf(s->listener + at, sizeof(s->listener) - at, "\n");
}

static struct secure *secure_new(uint64_t seed, const char *protocol, int64_t server_to,
                                 const char *server_host)
{
    struct secure *s = calloc(1, sizeof(*s));
    char listeners[100];

    s->authority = certificate_make("O=Example,CN=authority", NULL, NULL, -DAY_S, DAY_S);
    s->foreign = certificate_make("O=Example,CN=authority", NULL, NULL, -DAY_S, DAY_S);
    s->server = certificate_make("O=Example,CN=broker", server_host, &s->authority, -DAY_S, server_to);
    s->client = certificate_make("O=Example,OU=dev,CN=client", NULL, &s->authority, -DAY_S, DAY_S);
    snprintf(listeners, sizeof(listeners), "%s://10.0.0.1:9092,CONTROLLER://:9093", protocol);
    setting_add(s, "listeners", listeners);
    setting_add(s, "ssl.keystore.key", s->server.key);
    setting_add(s, "ssl.keystore.certificate.chain", s->server.certificate);
    setting_add(s, "ssl.truststore.certificates", s->authority.certificate);
    memcpy(s->own,
           (const char *[]){"ssl.truststore.certificates", s->authority.certificate, "ssl.keystore.key",
                            s->client.key, "ssl.keystore.certificate.chain", s->client.certificate, NULL},
           7 * sizeof(char *));
    s->protocol = protocol;
    s->w = net_world_make(seed);
    s->w->test = s;
    s->w->properties = s->listener;
    s->w->run = respond_with_topics;
    s->n_topics = s->n_calls = 1;
    return s;
}

static void call_done(struct client_call *call)
{
    ((struct secure *)call->arg)->done++;
}

static void client_run(struct loop *loop, void *arg)
{
    struct secure *s = arg;
    struct client_options o = {.io = s->io,
                               .net = loop,
                               .dialing = &s->dialing,
                               .bootstrap = "10.0.0.1:9092",
                               .client_id = "tool",
                               .software_version = "1.0",
                               .timeout_ns = INT64_C(20) * 1000000000};
    const struct security_settings own = settings_list(s->own);

    pool_queue_init(&s->dialing, pool_start(s->io), DIALING_JOBS);
    o.security = client_security_ref(s->security);
    if (!o.security)
        CHECK_OK(
            client_security_new(s->io, &own, s->protocol, s->mechanism, s->why, sizeof(s->why), &o.security));
    CHECK_OK(client_new(&o, &s->client_));
    arena_init(&s->arena, io_heap(s->io), SIZE_MAX);
    client_security_unref(o.security);
    for (int i = 0; i < s->n_calls; i++) {
        struct MetadataRequest *in = proto_new(proto_api(API_Metadata)->request, &s->arena, 1);
        struct arena *a = &s->arena;

        PROTO_ARRAY_NEW(a, MetadataRequest_MetadataRequestTopic, in->topics, s->n_topics);
        for (int n = 0; n < s->n_topics; n++) {
            in->topics.v[n].name = slice_of(arena_alloc(a, TOPIC_BYTES), TOPIC_BYTES);
            memset(in->topics.v[n].name.p, 'a' + i % 26, TOPIC_BYTES);
        }
        s->calls[i] = arena_alloc(a, sizeof(*s->calls[i]));
        client_call_init(s->calls[i], API_Metadata, client_any(), in, a);
        s->calls[i]->version_max = 8; /* names of any length */
        s->calls[i]->done = call_done;
        s->calls[i]->arg = s;
        client_send(s->client_, s->calls[i]);
    }
}

static void client_begin(struct secure *s)
{
    s->io = sim_node(s->w->sim, 2);
    CHECK(sim_call(s->w->sim, s->io, LOOP_NET, client_run, s));
}

static void secure_run(struct secure *s, int64_t ms)
{
    net_world_start(s->w);
    client_begin(s);
    net_world_run(s->w, ms);
    CHECK_EQ(s->done, s->n_calls);
}

static void closed(void *arg)
{
    struct secure *s = arg;

    arena_drop(&s->arena);
    s->client_ = NULL;
}

static void client_end(struct loop *loop, void *arg)
{
    (void)loop;
    client_close(((struct secure *)arg)->client_, closed, arg);
}

static void secure_drop(struct secure *s)
{
    if (s->io)
        CHECK(sim_call(s->w->sim, s->io, LOOP_NET, client_end, s));
    net_world_run(s->w, 100);
    CHECK(!s->client_);
    net_world_drop(s->w);
    certificate_drop(&s->authority);
    certificate_drop(&s->foreign);
    certificate_drop(&s->server);
    certificate_drop(&s->client);
    free(s);
}

/* The principal of a client is the subject of its certificate, in Java's format. */
TEST(tls, a_certificate_names_the_principal)
{
    struct secure *s = secure_new(1, "SSL", DAY_S, "10.0.0.1");

    setting_add(s, "ssl.client.auth", "requested");
    secure_run(s, 200);
    CHECK_OK(s->calls[0]->err);
    CHECK(strcmp(s->name, "CN=client,OU=dev,O=Example") == 0);
    secure_drop(s);
}

/* A broker has several clients on each loop, so a client has no TLS buffers of its own. The simulator keeps the loop's buffer outside the heap. */
TEST(tls, an_idle_client_has_no_buffer_for_reading)
{
    struct secure *s = secure_new(1, "SSL", DAY_S, "10.0.0.1");

    s->n_topics = 0;
    secure_run(s, 200);
    CHECK_OK(s->calls[0]->err);
    CHECK(heap_used(io_heap(s->io)) < 32 * 1024);
    secure_drop(s);
}

/* A handshake waits in the pool, not on the connection's loop. The listener may close the connection meanwhile, and frees it afterwards. */
TEST(tls, a_connection_is_closed_while_its_handshake_waits)
{
    struct secure *s = secure_new(1, "SSL", DAY_S, "IP:10.0.0.1");
    struct net *net;

    net_world_start(s->w);
    net = s->w->loops[0].net;
    pool_queue_pause(&net->handshakes[0]);
    client_begin(s);
    net_world_run(s->w, 21000); /* the timeouts of the login and of the call pass */
    CHECK(s->done == 1 && s->calls[0]->err && net->n_conns > 0);
    pool_queue_resume(&net->handshakes[0]);
    net_world_run(s->w, 100);
    CHECK_EQ(net->n_conns, 0);
    secure_drop(s);
}

/* Requests and responses of any size arrive complete and in order, however the network splits them. */
TEST(tls, large_requests_and_responses_arrive_whole)
{
    struct secure *s = secure_new(2, "SSL", DAY_S, "10.0.0.1");

    s->n_calls = CALLS;
    s->n_topics = 30;
    s->w->limits.queued_bytes_max = 4 << 20; /* most requests have to wait for memory */
    secure_run(s, 15000);
    for (int i = 0; i < CALLS; i++) {
        const struct MetadataResponse *out = s->calls[i]->out;

        CHECK_OK(s->calls[i]->err);
        CHECK_EQ(out->topics.n, s->n_topics);
        for (int n = 0; n < s->n_topics; n++)
            for (size_t at = 0; at < TOPIC_BYTES; at++)
                CHECK(out->topics.v[n].name.p[at] == 'a' + i % 26);
    }
    secure_drop(s);
}

static void load_certificates(struct loop *loop, void *arg)
{
    struct secure *s = arg;
    const struct security_settings own = settings_list(s->own);

    (void)loop;
    if (s->security)
        CHECK_OK(client_security_renew(s->io, &own, NULL, s->security, s->why, sizeof(s->why)));
    else
        CHECK_OK(client_security_new(s->io, &own, "SSL", NULL, s->why, sizeof(s->why), &s->security));
}

/* However often the certificates of a node change, its next connection to another node uses the newest ones. */
TEST_LONG(tls, certificates_change_any_number_of_times)
{
    struct secure *s = secure_new(5, "SSL", DAY_S, "10.0.0.1");

    setting_add(s, "ssl.client.auth", "required");
    secure_run(s, 200);
    for (int i = 0; i < 200; i++) {
        char subject[32];

        snprintf(subject, sizeof(subject), "CN=client-%d", i);
        certificate_drop(&s->client);
        s->client = certificate_make(subject, NULL, &s->authority, -DAY_S, DAY_S);
        s->own[3] = s->client.key;
        s->own[5] = s->client.certificate;
        CHECK(sim_call(s->w->sim, s->io, LOOP_DISK, load_certificates, s));
        if (i > 2 && i < 199)
            continue;
        CHECK(sim_call(s->w->sim, s->io, LOOP_NET, client_end, s));
        net_world_run(s->w, 100);
        CHECK(sim_call(s->w->sim, s->io, LOOP_NET, client_run, s));
        net_world_run(s->w, 200);
        CHECK_OK(s->calls[0]->err);
        CHECK_STR(s->name, subject);
    }
    client_security_unref(s->security);
    secure_drop(s);
}

static const struct refusal {
    const char *what;
    int server_to; /* s */
    const char *server_host, *client_auth;
    int n_own; /* settings of the client that are used */
    bool foreign_authority;
    const char *why;
} refusals[] = {
    {"expired", -10, "10.0.0.1", "none", 6, false, "certificate has expired"},
    {"another host", DAY_S, "10.0.0.9", "none", 6, false, "IP address mismatch"},
    {"foreign authority", DAY_S, "10.0.0.1", "none", 6, true, "certificate signature failure"},
    {"no client certificate", DAY_S, "10.0.0.1", "required", 2, false, "certificate required"},
};

/* If a certificate is missing or can't be trusted, the connection is closed, and the client reports why. */
TEST_EACH(tls, an_untrusted_peer_is_refused, refusals)
{
    struct secure *s = secure_new(3, "SSL", row->server_to, row->server_host);

    setting_add(s, "ssl.client.auth", row->client_auth);
    s->own[row->n_own] = NULL;
    if (row->foreign_authority)
        s->own[1] = s->foreign.certificate;
    secure_run(s, 500);
    CHECK_EQ(s->calls[0]->err, E_TLS);
    if (!strstr(client_error_text(s->client_), row->why))
        printf("%s: %s\n", row->what, client_error_text(s->client_));
    CHECK(strstr(client_error_text(s->client_), row->why) != NULL);
    secure_drop(s);
}

#define PLAIN "org.apache.kafka.common.security.plain.PlainLoginModule required "

static const struct login {
    const char *protocol, *password;
    enum err err;
} logins[] = {
    {"SASL_PLAINTEXT", "secret", E_OK},
    {"SASL_SSL", "secret", E_OK},
    {"SASL_PLAINTEXT", "wrong", E_SASL_AUTHENTICATION_FAILED},
    {"SASL_SSL", "", E_SASL_AUTHENTICATION_FAILED},
};

/* A client can log in by PLAIN as one of the users in the listener's settings. */
TEST_EACH(tls, plain_checks_users_and_passwords, logins)
{
    struct secure *s = secure_new(4, row->protocol, DAY_S, "10.0.0.1");
    char jaas[200];

    setting_add(s, "sasl.enabled.mechanisms", "PLAIN");
    snprintf(jaas, sizeof(jaas), "listener.name.%s.plain.sasl.jaas.config", row->protocol);
    setting_add(s, jaas, PLAIN "user_alice=\"secret\";");
    snprintf(jaas, sizeof(jaas), PLAIN "username=\"alice\" password=\"%s\";", row->password);
    s->own[2] = "sasl.jaas.config";
    s->own[3] = jaas;
    s->own[4] = NULL;
    s->mechanism = "PLAIN";
    secure_run(s, 500);
    CHECK_EQ(s->calls[0]->err, row->err);
    CHECK(strcmp(s->name, row->err ? "" : "alice") == 0);
    CHECK(!row->err || strstr(client_error_text(s->client_), "Invalid username or password"));
    secure_drop(s);
}

static void token_add(struct bytes *to, const char *token, size_t len)
{
    put_be32(bytes_more(to, 4), (uint32_t)len);
    bytes_add(to, token, len);
}

static const struct {
    const char *token;
    size_t len;
    int responses;
} bare_tokens[] = {{"\0alice\0secret", 13, 3}, {"\0alice\0wrong", 12, 1}, {"", 0, 1}};

/* After SaslHandshake version 0, a client sends its tokens without Kafka's request header. A wrong token closes the connection. */
TEST_EACH(tls, old_clients_send_bare_tokens, bare_tokens)
{
    struct secure *s = secure_new(5, "SASL_PLAINTEXT", DAY_S, "10.0.0.1");
    struct SaslHandshakeRequest in = {.mechanism = SLICE("PLAIN")};
    struct raw *r;
    struct bytes b;

    setting_add(s, "sasl.enabled.mechanisms", "PLAIN");
    setting_add(s, "listener.name.sasl_plaintext.plain.sasl.jaas.config", PLAIN "user_alice=\"secret\";");
    net_world_start(s->w);
    r = raw_dial(s->w, 2);
    bytes_init(&b, r->heap);
    frame_add(&b, API_SaslHandshake, 0, 1, &in);
    token_add(&b, row->token, row->len);
    frame_metadata(&b, 2, 3);
    raw_send(r, b.p, b.len);
    net_world_run(s->w, 1000);
    CHECK_EQ(raw_response_count(r), row->responses);
    CHECK_EQ(r->closed, row->responses == 1);
    CHECK(strcmp(s->name, row->responses == 1 ? "" : "alice") == 0);
    bytes_drop(&b);
    raw_free(r);
    secure_drop(s);
}

/* Clients that haven't logged in take no memory from the requests of others, whatever they send. */
TEST(tls, clients_that_have_not_logged_in_use_no_request_memory)
{
    struct secure *s = secure_new(9, "SASL_PLAINTEXT", DAY_S, "10.0.0.1");
    struct ApiVersionsRequest in;
    struct raw *r;
    struct bytes b;

    setting_add(s, "sasl.enabled.mechanisms", "PLAIN");
    setting_add(s, "listener.name.sasl_plaintext.plain.sasl.jaas.config", PLAIN "user_alice=\"secret\";");
    net_world_start(s->w);
    r = raw_dial(s->w, 2);
    r->reads_nothing = true;
    bytes_init(&b, r->heap);
    proto_defaults(&ApiVersionsRequest_type, &in);
    for (int i = 0; i < 2000; i++)
        frame_add(&b, API_ApiVersions, 0, i, &in);
    raw_send(r, b.p, b.len);
    net_world_run(s->w, 500);
    CHECK(!r->closed);
    CHECK_EQ(net_budget_used(s->w->shared), 0);
    raw_resume_reading(r);
    net_world_run(s->w, 5000);
    CHECK_EQ(raw_response_count(r), 2000);
    bytes_drop(&b);
    raw_free(r);
    secure_drop(s);
}

/* ---- GSSAPI, with the made-up tickets of tests/sim/io/kerberos.c ---- */

#define KERBEROS "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true "

static struct secure *kerberos_new(uint64_t seed, const char *protocol, const char *keytab)
{
    struct secure *s = secure_new(seed, protocol, DAY_S, "10.0.0.1");
    char jaas[300];

    setting_add(s, "sasl.enabled.mechanisms", "GSSAPI");
    setting_add(s, "sasl.kerberos.service.name", "kafka");
    snprintf(jaas, sizeof(jaas), KERBEROS "keyTab=\"%s\" principal=\"kafka/10.0.0.1@SIM\";", keytab);
    setting_add(s, "sasl.jaas.config", jaas);
    s->own[2] = "sasl.jaas.config";
    s->own[3] = KERBEROS "keyTab=\"alice.keytab\" principal=\"alice@SIM\";";
    s->own[4] = "sasl.kerberos.service.name";
    s->own[5] = "kafka";
    s->mechanism = "GSSAPI";
    return s;
}

static const struct kerberos_case {
    const char *protocol, *keytab, *principal, *service;
    enum err err;
} kerberos_cases[] = {
    {"SASL_PLAINTEXT", "kafka.keytab", "alice@SIM", "kafka", E_OK},
    {"SASL_SSL", "kafka.keytab", "alice/admin@SIM", "kafka", E_OK},
    {"SASL_PLAINTEXT", "kafka.keytab", "alice@ELSEWHERE", "kafka", E_SASL_AUTHENTICATION_FAILED},
    {"SASL_PLAINTEXT", "kafka.keytab", "alice@SIM", "http", E_SASL_AUTHENTICATION_FAILED},
    {"SASL_PLAINTEXT", "missing/kafka.keytab", "alice@SIM", "kafka", E_SASL_AUTHENTICATION_FAILED},
};

/* A client with a Kerberos ticket for this service can log in by GSSAPI. The mapping rules turn its principal into the user's name. */
TEST_EACH(tls, kerberos_names_the_user, kerberos_cases)
{
    struct secure *s = kerberos_new(9, row->protocol, row->keytab);
    char jaas[300];

    snprintf(jaas, sizeof(jaas), KERBEROS "keyTab=\"alice.keytab\" principal=\"%s\";", row->principal);
    s->own[3] = jaas;
    s->own[5] = row->service;
    secure_run(s, 1000);
    CHECK_EQ(s->calls[0]->err, row->err);
    CHECK(strcmp(s->name, row->err ? "" : "alice") == 0);
    secure_drop(s);
}

/* A step of a slow login waits in the pool. If the connection closes meanwhile, the step's memory is freed when it comes back. */
TEST(tls, a_connection_is_closed_while_its_login_waits)
{
    struct secure *s = kerberos_new(12, "SASL_PLAINTEXT", "kafka.keytab");
    struct net *net;

    net_world_start(s->w);
    net = s->w->loops[0].net;
    pool_queue_pause(&net->logins[0]);
    client_begin(s);
    net_world_run(s->w, 21000); /* the timeouts of the login and of the call pass */
    CHECK(s->done == 1 && s->calls[0]->err && net->n_conns == 0 && net->login_bytes > 0);
    pool_queue_resume(&net->logins[0]);
    net_world_run(s->w, 100);
    CHECK_EQ(net->login_bytes, 0);
    secure_drop(s);
}

/* On the inter-broker listener, handshakes and logins don't wait for those of other listeners. */
TEST(tls, brokers_do_not_wait_for_the_logins_of_clients)
{
    struct secure *s = kerberos_new(12, "SASL_SSL", "kafka.keytab");

    net_world_start(s->w);
    s->w->shared->net_listeners[0].between_brokers = true;
    pool_queue_pause(&s->w->loops[0].net->handshakes[0]);
    pool_queue_pause(&s->w->loops[0].net->logins[0]);
    client_begin(s);
    net_world_run(s->w, 1000);
    CHECK_EQ(s->done, 1);
    CHECK_OK(s->calls[0]->err);
    secure_drop(s);
}

/* A client may send further GSSAPI tokens while the broker still checks the previous one. The broker handles them afterwards, in order. */
TEST(tls, pipelined_kerberos_tokens_are_handled_in_order)
{
    struct SaslHandshakeRequest in = {.mechanism = SLICE("GSSAPI")};

    for (int ms = 0; ms < 1000; ms = ms * 2 + 1) { /* the last client stays long enough */
        struct secure *s = kerberos_new(10, "SASL_PLAINTEXT", "kafka.keytab");
        struct raw *r;
        struct bytes b;

        net_world_start(s->w);
        r = raw_dial(s->w, 2);
        bytes_init(&b, r->heap);
        frame_add(&b, API_SaslHandshake, 0, 1, &in);
        token_add(&b, "alice@SIM kafka@10.0.0.1", 24);
        token_add(&b, "S\1\0\0\0", 5);
        frame_metadata(&b, 2, 3);
        raw_send(r, b.p, b.len);
        net_world_run(s->w, ms);
        if (ms > 500) {
            CHECK_EQ(raw_response_count(r), 4);
            CHECK(strcmp(s->name, "alice") == 0);
        }
        raw_close(r);
        net_world_run(s->w, 1000);
        bytes_drop(&b);
        raw_free(r);
        secure_drop(s);
    }
}

/* If weir's own Kafka client is closed at any moment of its Kerberos login, it shuts down and its pending request completes exactly
 * once. */
TEST(tls, a_client_is_closed_during_a_kerberos_login)
{
    for (int ms = 0; ms < 100; ms = ms + 1 + ms / 8) {
        struct secure *s = kerberos_new(11, "SASL_PLAINTEXT", "kafka.keytab");

        net_world_start(s->w);
        s->io = sim_node(s->w->sim, 2);
        CHECK(sim_call(s->w->sim, s->io, LOOP_NET, client_run, s));
        net_world_run(s->w, ms);
        CHECK(sim_call(s->w->sim, s->io, LOOP_NET, client_end, s));
        net_world_run(s->w, 1000);
        CHECK_EQ(s->done, 1);
        CHECK(!s->client_);
        s->io = NULL;
        secure_drop(s);
    }
}

/* Bytes that a client sends after a wrong password are dropped and use no request memory. */
TEST(tls, bytes_after_a_failed_login_are_dropped)
{
    struct secure *s = secure_new(8, "SASL_PLAINTEXT", DAY_S, "10.0.0.1");
    struct SaslHandshakeRequest in = {.mechanism = SLICE("PLAIN")};
    struct raw *r;
    struct bytes b;

    setting_add(s, "sasl.enabled.mechanisms", "PLAIN");
    setting_add(s, "listener.name.sasl_plaintext.plain.sasl.jaas.config", PLAIN "user_alice=\"secret\";");
    setting_add(s, "connection.failed.authentication.delay.ms", "1000");
    net_world_start(s->w);
    r = raw_dial(s->w, 2);
    bytes_init(&b, r->heap);
    frame_add(&b, API_SaslHandshake, 0, 1, &in);
    token_add(&b, "\0alice\0wrong", 12);
    frame_metadata(&b, 2, 10000);
    raw_send(r, b.p, b.len);
    net_world_run(s->w, 500);
    CHECK_EQ(raw_response_count(r), 1);
    CHECK(!r->closed);
    CHECK_EQ(net_budget_used(s->w->shared), 0);
    net_world_run(s->w, 1000);
    CHECK(r->closed);
    bytes_drop(&b);
    raw_free(r);
    secure_drop(s);
}

/* A client can't make the listener allocate memory by announcing a huge TLS ClientHello. */
TEST(tls, an_announced_long_hello_is_refused)
{
    static const uint8_t record[] = {22, 3, 1, 0, 6, /* a hello of 128 KB */ 1, 2, 0, 0, 3, 3};
    struct secure *s = secure_new(9, "SSL", DAY_S, "10.0.0.1");
    struct raw *r;

    net_world_start(s->w);
    r = raw_dial(s->w, 2);
    raw_send(r, record, sizeof(record));
    net_world_run(s->w, 100);
    CHECK(r->closed);
    raw_free(r);
    secure_drop(s);
}

/* ---- A client that misbehaves inside TLS ---- */

struct tls_client {
    struct raw *raw;
    SSL_CTX *ctx;
    SSL *ssl;
    size_t read; /* bytes of raw->got that OpenSSL has received */
};

/* Carries bytes between OpenSSL and the connection. */
static void tls_client_pump(struct tls_client *c)
{
    char *out;
    long len;

    (void)BIO_write(SSL_get_rbio(c->ssl), c->raw->got.p + c->read, (int)(c->raw->got.len - c->read));
    c->read = c->raw->got.len;
    (void)SSL_do_handshake(c->ssl);
    len = BIO_get_mem_data(SSL_get_wbio(c->ssl), &out);
    if (len > 0)
        raw_send(c->raw, out, (size_t)len);
    (void)BIO_reset(SSL_get_wbio(c->ssl));
}

static struct tls_client tls_client_dial(struct secure *s)
{
    struct tls_client c = {.raw = raw_dial(s->w, 2), .ctx = SSL_CTX_new(TLS_method())};

    c.ssl = SSL_new(c.ctx);
    SSL_set_bio(c.ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_connect_state(c.ssl);
    for (int i = 0; i < 5; i++) {
        net_world_run(s->w, 20);
        tls_client_pump(&c);
    }
    CHECK(SSL_is_init_finished(c.ssl));
    c.raw->reads_nothing = true;
    return c;
}

static void tls_client_drop(struct tls_client *c)
{
    SSL_free(c->ssl);
    SSL_CTX_free(c->ctx);
    raw_free(c->raw);
}

static void respond_with_names(struct request *r, int n)
{
    struct MetadataResponse *out = r->out;

    PROTO_ARRAY_NEW(&r->arena, MetadataResponse_MetadataResponseTopic, out->topics, n);
    for (int i = 0; i < out->topics.n; i++)
        out->topics.v[i].name = slice_of(arena_alloc(&r->arena, TOPIC_BYTES), TOPIC_BYTES);
    request_respond(r);
}

static void respond_small(struct request *r)
{
    respond_with_names(r, 5);
}

static void respond_large(struct request *r)
{
    respond_with_names(r, 50);
}

/* The broker copes with a client that sends a malformed request and disconnects in the middle of the previous response. */
TEST(tls, a_client_leaves_during_a_response)
{
    struct secure *s = secure_new(6, "SSL", DAY_S, "10.0.0.1");
    struct tls_client c;
    struct bytes b;

    s->w->run = respond_large;
    net_world_start(s->w);
    c = tls_client_dial(s);
    bytes_init(&b, c.raw->heap);
    frame_metadata(&b, 1, 3);
    token_add(&b, "x", 1);
    CHECK(SSL_write(c.ssl, b.p, (int)b.len) > 0);
    tls_client_pump(&c);
    net_world_run(s->w, 100);
    CHECK_EQ(s->w->n_ran, 1);
    CHECK(!c.raw->closed);
    raw_close(c.raw);
    raw_close(c.raw); /* at once */
    net_world_run(s->w, 100);
    bytes_drop(&b);
    tls_client_drop(&c);
    secure_drop(s);
}

/* When a connection is handed to another thread, it keeps its TLS state and the TLS records that have already arrived. */
TEST(tls, a_connection_survives_moving_to_another_thread)
{
    struct secure *s = secure_new(10, "SSL", DAY_S, "10.0.0.1");
    struct tls_client c;
    struct bytes b;

    s->w->for_nodes = true;
    net_world_start(s->w);
    c = tls_client_dial(s);
    c.raw->reads_nothing = false;
    bytes_init(&b, c.raw->heap);
    frame_heartbeat(&b, 1);
    frame_heartbeat(&b, 2);
    for (int round = 1; round <= 2; round++) {
        for (int i = 0; i < 3; i++)
            CHECK(SSL_write(c.ssl, b.p, (int)b.len) > 0);
        tls_client_pump(&c);
        net_world_run(s->w, 100);
        CHECK_EQ(s->w->n_heartbeats[1], 6 * round);
    }
    tls_client_pump(&c);
    CHECK(SSL_read(c.ssl, b.p, 8) == 8 && get_be32(b.p + 4) == 1);
    bytes_drop(&b);
    tls_client_drop(&c);
    secure_drop(s);
}

/* TLS 1.3 responds to each KeyUpdate request. A client that sends many and reads nothing is disconnected, so that the responses don't
 * pile up. */
TEST(tls, key_update_floods_take_limited_memory)
{
    struct secure *s = secure_new(7, "SSL", DAY_S, "10.0.0.1");
    const struct conn *served;
    struct tls_client c;
    struct bytes b;

    s->w->run = respond_small;
    net_world_start(s->w);
    c = tls_client_dial(s);
    served = container_of(s->w->loops[0].net->conns.next, struct conn, link);
    bytes_init(&b, c.raw->heap);
    frame_metadata(&b, 1, 3);
    while (served->unsent == 0) { /* until the network takes no more */
        CHECK(SSL_write(c.ssl, b.p, (int)b.len) > 0);
        tls_client_pump(&c);
        net_world_run(s->w, 50);
    }
    CHECK(!c.raw->closed);
    for (int i = 0; i < 500; i++) {
        CHECK(SSL_key_update(c.ssl, SSL_KEY_UPDATE_REQUESTED));
        (void)SSL_do_handshake(c.ssl);
    }
    tls_client_pump(&c);
    net_world_run(s->w, 500);
    CHECK(c.raw->closed);
    bytes_drop(&b);
    tls_client_drop(&c);
    secure_drop(s);
}

static const struct {
    const char *subject, *printed;
} names[] = {
    {"C=DE,O=Example\\ Ltd; Berlin,CN=a+b", "CN=a\\+b,O=Example\\\\ Ltd\\, Berlin,C=DE"},
    {"DC=org,DC=example,UID=7,CN= x ", "CN=\\ x\\ ,UID=7,DC=example,DC=org"},
    {"OU=CN=admin,CN=mallory#1", "CN=mallory\\#1,OU=CN\\=admin"},
    {"CN=  a  b \r", "CN=\\ \\ a  b\\ \\\r"},
    {"CN=müller", "CN=müller"},
    {"CN=a,emailAddress=a@b", "1.2.840.113549.1.9.1=#1603614062,CN=a"},
};

/* Distinguished names are written as Java's X500Principal.getName() writes them. */
TEST_EACH(tls, names_are_written_as_java_does, names)
{
    struct certificate c = certificate_make(row->subject, NULL, NULL, 0, 1);
    struct heap *h = heap_new(false);
    struct bytes to;

    bytes_init(&to, h);
    tls_name_print(X509_get_subject_name(c.x509), &to);
    if (!slice_eq(bytes_slice(&to), SLICE(row->printed)))
        printf("%.*s\n", STR(to));
    CHECK(slice_eq(bytes_slice(&to), SLICE(row->printed)));
    bytes_drop(&to);
    certificate_drop(&c);
    heap_drop(h);
}

/* As in Java, the attributes within one component of a name keep their order, a NUL is escaped, and an unusual string type is written in
 * hexadecimal. */
TEST(tls, unusual_names_are_written_as_java_does)
{
    X509_NAME *name = X509_NAME_new();
    struct heap *h = heap_new(true);
    struct bytes to;

    CHECK(X509_NAME_add_entry_by_txt(name, "O", V_ASN1_NUMERICSTRING, (const uint8_t *)"7", 1, -1, 0));
    CHECK(X509_NAME_add_entry_by_txt(name, "CN", V_ASN1_UTF8STRING, (const uint8_t *)"a\0b", 3, -1, 0));
    CHECK(X509_NAME_add_entry_by_txt(name, "OU", V_ASN1_UTF8STRING, (const uint8_t *)"c", 1, -1, -1));
    bytes_init(&to, h);
    tls_name_print(name, &to);
    bytes_add(&to, "", 1);
    CHECK_STR((char *)to.p, "CN=a\\00b+OU=c,O=#120137");
    X509_NAME_free(name);
    heap_drop(h);
}
