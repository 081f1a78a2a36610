/* A restore's errors and progress, and its requests with their retries. */
#include "base/reason.h"
#include "bucket/restore/internal.h"
#include "proto/schema/RestoreMetadata.h"

enum {
    SENTENCE_MAX = 1024,
    RETRY_MIN_MS = 20,
    RETRY_MAX_MS = 1000,
    RESPONSE_MAX = 64 << 20,
    NAMES_SHOWN = 5
};

bool restore_fail(struct restore *r, enum err err, const char *format, ...)
{
    char text[SENTENCE_MAX];

    if (r->err)
        return false;
    r->err = err;
    FORMAT_ARGUMENTS(text, format);
    r->why = arena_str(&r->arena, SLICE(text));
    return false;
}

bool restore_check_bucket(struct restore *r, const struct bucket_call *c, enum err err)
{
    /* Once the point is read, a lost object of a topic fails only that topic. So only the groups' objects are
     * left. */
    const char *advice =
        r->image
            ? "--skip-damaged names the groups' records that are lost, and --skip-groups gives up all offsets"
            : "try an older point with --point";

    if (!err)
        return true;
    if (object_is_lost(err))
        return restore_fail(r, err, "%s. Put the object back if the bucket keeps versions. Otherwise, %s.",
                            c->why, advice);
    return restore_fail(r, err, "%s", c->why);
}

bool restore_fail_topic(struct restore *r, struct restored_topic *t, enum err err, const char *format, ...)
{
    char text[SENTENCE_MAX];

    FORMAT_ARGUMENTS(text, format);
    const char *why = arena_str(&r->arena, SLICE(text));
    if (!t)
        return restore_fail(r, err, "%s", why);
    if (!t->failure) {
        t->failure = why;
        t->err = err;
    }
    return false;
}

bool restore_check_read(struct restore *r, struct restored_topic *t, const struct bucket_call *c,
                        enum err err)
{
    if (t && object_is_lost(err))
        return restore_fail_topic(r, t, err, "%s.", c->why);
    return restore_check_bucket(r, c, err);
}

void restore_note(struct restore *r, const char *format, ...)
{
    char text[SENTENCE_MAX];

    FORMAT_ARGUMENTS(text, format);
    *vector_add(&r->arena, &r->plan.notes) = arena_str(&r->arena, SLICE(text));
}

const char *restore_list_names(struct restore *r, const struct topic_list *topics)
{
    const char *names = "";

    for (int i = 0; i < min(topics->n, NAMES_SHOWN); i++)
        names = arena_printf(&r->arena, "%s%s%.*s", names, i > 0 ? ", " : "", STR(topics->v[i]->wanted.name));
    if (topics->n > NAMES_SHOWN)
        names = arena_printf(&r->arena, "%s and %d more", names, topics->n - NAMES_SHOWN);
    return names;
}

void restore_begin_step(struct restore *r, const char *step, int64_t bytes)
{
    r->progress = (struct restore_progress){.step = step, .bytes = bytes};
    restore_count_bytes(r, 0);
}

void restore_count_bytes(struct restore *r, int64_t bytes)
{
    r->progress.bytes_done += bytes;
    if (r->o.host.show_progress && r->progress.step)
        r->o.host.show_progress(r->o.host.arg, &r->progress);
}

/* ---- requests ---- */

struct refusal restore_refusal_of(enum err err)
{
    /* The errors that go away when a node has restarted, an election has ended, or all brokers have seen a
     * new topic. */
    static const enum err temporary[] = {E_REFUSED,
                                         E_RESET,
                                         E_EOF,
                                         E_TIMEOUT,
                                         E_NOENT,
                                         E_BROKER_NOT_AVAILABLE,
                                         E_NETWORK_EXCEPTION,
                                         E_REQUEST_TIMED_OUT,
                                         E_NOT_CONTROLLER,
                                         E_THROTTLING_QUOTA_EXCEEDED,
                                         E_INVALID_REPLICATION_FACTOR,
                                         E_UNKNOWN_TOPIC_OR_PARTITION,
                                         E_UNKNOWN_TOPIC_ID,
                                         E_LEADER_NOT_AVAILABLE,
                                         E_NOT_LEADER_OR_FOLLOWER,
                                         E_OFFSET_NOT_AVAILABLE,
                                         E_NOT_ENOUGH_REPLICAS,
                                         E_NOT_ENOUGH_REPLICAS_AFTER_APPEND,
                                         E_KAFKA_STORAGE_ERROR,
                                         E_COORDINATOR_NOT_AVAILABLE,
                                         E_COORDINATOR_LOAD_IN_PROGRESS,
                                         E_NOT_COORDINATOR,
                                         E_FENCED_STATE_EPOCH};
    struct refusal why = {.err = err, .text = err_text(err)};

    for (size_t i = 0; i < sizeof(temporary) / sizeof(*temporary); i++)
        why.is_temporary |= err == temporary[i];
    if (err == E_UNSUPPORTED_VERSION)
        why.text = "a broker or controller runs Kafka or an older weir; upgrade all nodes first";
    return why;
}

/* Returns the first error code in a decoded response of any API, and sets *text to the error message beside
 * that code. The search follows the response's schema, and descends into its arrays of structs. */
static int16_t find_error(const struct proto_type *type, const uint8_t *message, struct slice *text)
{
    int16_t code = 0;

    for (const struct proto_field *f = type->fields; f < type->fields + type->n_fields; f++) {
        const uint8_t *value = message + f->offset;

        if (code) {
            if (!text->len && strcmp(f->name, "errorMessage") == 0)
                memcpy(text, value, sizeof(*text));
        } else if (f->flags & PROTO_ERROR_CODE) {
            memcpy(&code, value, sizeof(code));
        } else if (f->kind == PROTO_STRUCT && (f->flags & PROTO_ARRAY)) {
            struct {
                const uint8_t *v;
                int32_t n;
            } array;

            memcpy(&array, value, sizeof(array));
            for (int i = 0; i < array.n && !code; i++)
                code = find_error(f->sub, array.v + (size_t)i * f->sub->size, text);
        }
    }
    return code;
}

struct refusal restore_refusal(struct restore *r, const struct client_call *call)
{
    if (call->err)
        return restore_refusal_of(call->err);

    struct slice text = SLICE_NULL;
    struct refusal why = restore_refusal_of(err_of_wire(find_error(call->api->response, call->out, &text)));
    if (text.len > 0)
        why.text = arena_str(&r->scratch, text);
    return why;
}

/* Sleeps before a retry, and returns true. If the error is permanent or has lasted too long, fails the topic
 * `t` instead, or the whole restore if `t` is NULL. */
static bool await_retry(struct restore *r, struct restored_topic *t, const char *subject, struct refusal why)
{
    const int64_t now = io_clock(r->o.io);

    if (!r->stalled_since)
        r->stalled_since = now;
    const int64_t stalled_ms = (now - r->stalled_since) / NS_PER_MS;
    if (!why.is_temporary || stalled_ms >= r->o.patience_ms)
        return restore_fail_topic(r, t, why.err, "%s: %s (%s).", subject, why.text, err_name(why.err));

    /* The pause grows with the time without progress. */
    const int64_t pause_ms = stalled_ms / 4 < RETRY_MAX_MS ? stalled_ms / 4 + RETRY_MIN_MS : RETRY_MAX_MS;
    io_sleep(r->o.io, pause_ms * NS_PER_MS);
    return true;
}

bool restore_await_retry(struct restore *r, const char *subject, struct refusal why)
{
    return await_retry(r, NULL, subject, why);
}

/* r->stalled_since isn't reset when a topic fails, so that the topics that have waited together also fail
 * together. */
bool restore_await_topic(struct restore *r, struct restored_topic *t, const char *subject, struct refusal why)
{
    await_retry(r, t, subject, why);
    return !r->err && restore_update_topics(r);
}

void restore_init_call(struct restore *r, struct client_call *call, struct client_route route, int16_t api,
                       const void *in)
{
    client_call_init(call, api, route, in, &r->scratch);
    call->response_more = RESPONSE_MAX;
}

/* The request has its own patience. But its response is no progress for a caller that is itself retrying, so
 * the caller's r->stalled_since is put back afterwards. */
const void *restore_ask(struct restore *r, int16_t api, const void *in, enum err accepted)
{
    const int64_t stalled_since = r->stalled_since;

    r->stalled_since = 0;
    for (;;) {
        struct client_call call;

        restore_init_call(r, &call, client_any(), api, in);
        r->o.host.send(r->o.host.arg, &call, 1);
        const struct refusal why = restore_refusal(r, &call);
        const bool is_acceptable = !why.err || why.err == accepted;
        if (!call.err && is_acceptable) {
            r->stalled_since = stalled_since;
            return call.out;
        }
        if (!restore_await_retry(r, arena_printf(&r->scratch, "The request %s has failed", call.api->name),
                                 why))
            return NULL;
    }
}

const struct RestoreMetadataResponse *restore_ask_controller(struct restore *r,
                                                             struct RestoreMetadataRequest in)
{
    const bool only_asks =
        in.action == RESTORE_DESCRIBE && in.stage == RESTORE_NOT_BEGUN && in.records.n == 0;

    ASSERT(r->is_running || only_asks); /* invariant 4 */
    in.point = r->label;
    if (r->o.topic) /* the restore of one topic must not move the cluster's stage */
        in.stage = RESTORE_NOT_BEGUN;

    /* The controller refuses another point with E_INVALID_REQUEST, and that response says which point it
     * has. */
    const struct RestoreMetadataResponse *out = restore_ask(r, API_RestoreMetadata, &in, E_INVALID_REQUEST);
    if (!out)
        return NULL;
    r->shares_point = out->stage && slice_eq(out->point, r->label);

    const bool has_other_point = out->stage && r->label.len > 0 && !r->shares_point;
    if (!r->o.topic && has_other_point) {
        restore_refuse_other_point(r, out->point, out->stage);
    } else if (out->error_code) {
        restore_fail(r, E_INVALID_REQUEST, "The controller refuses the restore: %s.",
                     out->error_message.len > 0 ? arena_str(&r->scratch, out->error_message)
                                                : err_text(err_of_wire(out->error_code)));
    } else if (out->topics.n < in.topics.n || out->stage < 0 || out->stage > RESTORE_FINISHED) {
        restore_fail(r, E_MALFORMED, "The controller's response doesn't match the request.");
    }
    if (r->err)
        return NULL;
    r->cluster_stage = (enum restore_stage)out->stage;
    if (!r->o.topic)
        r->stage = r->cluster_stage;
    return out;
}
