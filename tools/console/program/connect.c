/* Creates librdkafka's client, waits for its first response, and says why it can't connect.
 *
 * librdkafka retries for ever, and tells only its log why a connection has failed. So this file reads that
 * log, and gives its lines the sentences of weir's other commands. Until the first response, a failure of all
 * bootstrap servers ends the command. After that, a wrong address or setting is a warning, because the
 * operator may correct it while the command runs. */
#include "base/text/text.h"
#include "tools/cli/connect_advice.h"
#include "tools/cli/short_form.h"
#include "tools/console/connect_log.h"
#include "tools/console/program/console.h"
#include <signal.h>
#include <sys/time.h>
#include <unistd.h>

enum {
    SLICE_MS = 250,      /* One request for metadata is short, because Ctrl-C can't interrupt it. */
    METADATA_MS = 30000, /* how long the command waits for metadata in all */
    QUIET_MS = 3000,     /* how long it waits for a new topic without saying so */
    DESTROY_MS = 300,    /* how long librdkafka may take to shut down */
    LOG_CRITICAL = 2,    /* syslog's level */
};

/* ---- failures ---- */

#define SEE_ACLS "; `weir acls --list` shows the ACLs"

const char *console_acl_advice(rd_kafka_resp_err_t err)
{
    switch (err) {
    case RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED:
        return "TOPIC_AUTHORIZATION_FAILED: no ACL lets this user do that with the topic. Check its "
               "name" SEE_ACLS;
    case RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED:
        return "GROUP_AUTHORIZATION_FAILED: no ACL lets this user read as this group. Name one of its groups "
               "with --group" SEE_ACLS;
    case RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED: /* the response to InitProducerId */
        return "CLUSTER_AUTHORIZATION_FAILED: no ACL lets this user write to any topic" SEE_ACLS;
    default:
        return NULL;
    }
}

/* After a fatal error, librdkafka's other errors are only its effects. */
const char *console_error_text(struct console *c, rd_kafka_resp_err_t err)
{
    char why[512];
    const rd_kafka_resp_err_t fatal = rd_kafka_fatal_error(c->rk, why, sizeof(why));
    const char *advice = console_acl_advice(fatal ? fatal : err);

    if (advice)
        return advice;
    return fatal ? arena_printf(&c->arena, "%s", why) : rd_kafka_err2str(err);
}

static bool was_reported(struct console *c, const struct connect_error *e)
{
    each (connect_error, c->connect_errors)
        if (connect_error->problem == e->problem && strcmp(connect_error->address, e->address) == 0)
            return true;
    return false;
}

/* Returns true if a failed connection to a broker points to a wrong address or setting. The other problems,
 * which come before CONNECT_TLS_FAILED in the enum, may only mean that the broker restarts. */
static bool deserves_warning(const struct connect_error *e)
{
    return e->node >= 0 && (e->problem == CONNECT_NO_HOST || e->problem >= CONNECT_TLS_FAILED);
}

/* Collects each distinct failure to connect. After the first response, a failure may cause a warning; before
 * it, a lasting failure sets the time to give up. Runs in rd_kafka_poll(). */
static void on_log_line(const rd_kafka_t *rk, int level, const char *facility, const char *text)
{
    struct console *c = rd_kafka_opaque(rk);
    struct connect_error e;

    if (level <= LOG_CRITICAL && strcmp(facility, "FATAL") != 0) /* fatal errors are reported later */
        console_warn(facility, text);
    if (!connect_log_parse(facility, text, !c->connected, &e) || was_reported(c, &e))
        return;
    if (c->connected && !deserves_warning(&e))
        return;
    *vector_add(&c->arena, &c->connect_errors) = e;
    if (c->connected)
        console_warn("weir", connect_advice(&c->arena, &e, false));
    else if (connect_problem_is_lasting(e.problem) && !c->give_up_us)
        c->give_up_us = console_now_us() + CONNECT_GRACE_MS * 1000;
}

static void on_error(rd_kafka_t *rk, int err, const char *reason, void *opaque)
{
    struct console *c = opaque;

    if (err == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN)
        c->give_up_us = console_now_us();
}

/* Accepts a certificate if OpenSSL has. The callback exists only to put OpenSSL's reason into librdkafka's
 * log, where connect_log_parse() finds it. Runs on any thread. */
static int on_certificate(rd_kafka_t *rk, const char *broker, int32_t id, int *verdict, int depth,
                          const char *der, size_t der_size, char *why, size_t why_size, void *opaque)
{
    (void)snprintf(why, why_size, CONNECT_LOG_VERDICT "%d", *verdict);
    return *verdict == 0;
}

/* Before 2.6.1, librdkafka repeats its nonce in SCRAM's last message. weir and Kafka 3.9 tolerate that. */
static bool has_faulty_scram(const struct console *c)
{
    char mechanism[32] = "";
    size_t size = sizeof(mechanism);

    (void)rd_kafka_conf_get(rd_kafka_conf(c->rk), "sasl.mechanisms", mechanism, &size);
    return rd_kafka_version() < 0x02060100 && strstr(mechanism, "SCRAM");
}

const char *console_connect_failure(struct console *c)
{
    struct connect_error best = {.problem = CONNECT_TIMEOUT, .node = -1};
    size_t size = sizeof(best.address);

    (void)rd_kafka_conf_get(rd_kafka_conf(c->rk), "bootstrap.servers", best.address, &size);
    const bool is_list = strchr(best.address, ',') != NULL;
    /* Report the failure whose problem comes last in the enum. */
    for (int i = 0; i < c->connect_errors.n; i++)
        if (i == 0 || c->connect_errors.v[i].problem > best.problem)
            best = c->connect_errors.v[i];
    best.has_others = is_list && c->connect_errors.n > 0;
    const char *advice = connect_advice(&c->arena, &best, false);
    if (best.problem != CONNECT_LOGIN_FAILED || !has_faulty_scram(c))
        return advice;
    return arena_printf(&c->arena,
                        "%s. If that server is Kafka 4, the password may be right: it refuses all "
                        "SCRAM logins of librdkafka before 2.6.1, and this command uses %s. Use Kafka's own "
                        "command, or another sasl.mechanism",
                        advice, rd_kafka_version_str());
}

bool console_cannot_connect(const struct console *c, int64_t deadline_us)
{
    const int64_t now = console_now_us();

    return !c->connected && (now > deadline_us || (c->give_up_us && now >= c->give_up_us));
}

/* ---- the client ---- */

static bool verifies_certificates(const struct console *c)
{
    char value[8] = "";
    size_t size = sizeof(value);

    (void)rd_kafka_conf_get(c->conf, "enable.ssl.certificate.verification", value, &size);
    return strcmp(value, "true") == 0;
}

bool console_create_client(struct console *c, rd_kafka_type_t type)
{
    char why[512];

    if (!console_conf_set(c, "log.queue", "true") || !console_conf_set(c, "log.thread.name", "false"))
        return false;
    if (c->topic_must_exist && !console_conf_set(c, "allow.auto.create.topics", "false"))
        return false;
    rd_kafka_conf_set_log_cb(c->conf, on_log_line);
    rd_kafka_conf_set_error_cb(c->conf, on_error);
    if (verifies_certificates(c))
        (void)rd_kafka_conf_set_ssl_cert_verify_cb(c->conf, on_certificate);
    rd_kafka_conf_set_opaque(c->conf, c);
    c->rk = rd_kafka_new(type, c->conf, why, sizeof(why));
    if (!c->rk) {
        console_usage(c, "%s", why);
        return false;
    }
    (void)rd_kafka_set_log_queue(c->rk, NULL);
    return true;
}

static volatile sig_atomic_t final_exit_code;

static void exit_at_once(int signal)
{
    _exit(final_exit_code);
}

/* rd_kafka_destroy() waits for the lookups of host names, which can't be interrupted and may hang. */
void console_destroy_client(struct console *c, int exit_code)
{
    const struct itimerval limit = {.it_value.tv_usec = DESTROY_MS * 1000}, never = {0};

    final_exit_code = exit_code;
    (void)signal(SIGALRM, exit_at_once);
    (void)setitimer(ITIMER_REAL, &limit, NULL);
    rd_kafka_destroy(c->rk);
    (void)setitimer(ITIMER_REAL, &never, NULL);
}

/* ---- the first response ---- */

static void report_missing_topic(struct console *c, const char *name)
{
    const struct rd_kafka_metadata *m;
    VECTOR(const char *) names = {0};

    if (rd_kafka_metadata(c->rk, true, NULL, &m, METADATA_MS) == RD_KAFKA_RESP_ERR_NO_ERROR) {
        for (int i = 0; i < m->topic_cnt; i++)
            if (m->topics[i].topic)
                *vector_add(&c->arena, &names) = arena_str(&c->arena, SLICE(m->topics[i].topic));
        rd_kafka_metadata_destroy(m);
    }
    console_fail(c, "%s", missing_topic_text(&c->arena, name, names.v, names.n));
}

/* Requests the metadata once. Returns NULL if it isn't available yet, or after console_fail(). */
static const struct rd_kafka_metadata *try_fetch_metadata(struct console *c, rd_kafka_topic_t *topic)
{
    const struct rd_kafka_metadata *m;

    if (rd_kafka_metadata(c->rk, topic == NULL, topic, &m, SLICE_MS))
        return NULL;
    c->connected = true;
    /* A topic that is being created appears a little later. */
    if (!topic || (m->topic_cnt == 1 && !m->topics[0].err))
        return m;
    if (m->topic_cnt == 1 && (m->topics[0].err == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED ||
                              m->topics[0].err == RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION))
        console_fail(c, "%s: %s", rd_kafka_topic_name(topic), console_error_text(c, m->topics[0].err));
    if (m->topic_cnt == 1 && m->topics[0].err == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART &&
        c->topic_must_exist)
        report_missing_topic(c, rd_kafka_topic_name(topic));
    rd_kafka_metadata_destroy(m);
    return NULL;
}

const struct rd_kafka_metadata *console_fetch_metadata(struct console *c, const char *name)
{
    rd_kafka_topic_t *topic = name ? rd_kafka_topic_new(c->rk, name, NULL) : NULL;
    const struct rd_kafka_metadata *m = NULL;
    const int64_t end = console_now_us() + METADATA_MS * 1000ll;
    int64_t warn_at = console_now_us() + QUIET_MS * 1000ll;
    const char *at = flag_text(&c->flags, "bootstrap-server");

    if (name && !topic)
        console_fail(c, "%s isn't a valid topic name", name);
    while (!c->failed && !console_is_interrupted()) {
        m = try_fetch_metadata(c, topic);
        if (m)
            break;
        rd_kafka_poll(c->rk, 10);
        const int64_t now = console_now_us();
        if (c->failed)
            break;
        if (console_cannot_connect(c, end))
            console_fail(c, "%s", console_connect_failure(c));
        else if (now > end && name)
            console_fail(c, "%s: there is no such topic at %s, and it can't be created", name, at);
        else if (now > end)
            console_fail(c, "%s doesn't respond", at);
        else if (now > warn_at && name && c->connected) {
            console_warn("weir", arena_printf(&c->arena,
                                              "there is no topic %s yet; waiting up to %d s for it. `weir "
                                              "topics --create --topic %s` creates it",
                                              name, METADATA_MS / 1000, name));
            warn_at = INT64_MAX;
        }
    }
    if (topic)
        rd_kafka_topic_destroy(topic);
    return m;
}
