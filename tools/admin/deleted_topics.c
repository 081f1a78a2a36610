/* `weir topics list-deleted` and `weir topics purge`, and what they share with `weir topics undelete`. */
#include "tools/admin/deleted_topics.h"
#include "base/text/text.h"
#include "base/text/units.h"
#include "proto/undelete_codes.h"
#include "tools/cli/commands.h"
#include "tools/cli/moment.h"
#include "tools/cli/screen.h"

const struct flag flags_topics_list_deleted[] = {FLAGS_CLIENT, {0}};
/* clang-format off */
const struct flag flags_topics_purge[] = {
    FLAG_DELETED_TOPIC_ID,
    {"all", 0, FLAG_BOOL, NULL, NULL, NULL, "purge all deleted topics, or all that have had the name"},
    FLAG_DRY_RUN,
    FLAG_YES,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum {
    CONTROLLER_PATIENCE_MS = 60000,
    BROKER_TIMEOUT_MS = 10000, /* a machine that has vanished must not hold the command up for long */
    RETRY_MS = 200,
    RESPONSE_MAX = 16 << 20
};

/* ---- requests ---- */

bool error_is_temporary(enum err err)
{
    switch (err) {
    case E_REFUSED:
    case E_RESET:
    case E_EOF:
    case E_TIMEOUT:
    case E_BROKER_NOT_AVAILABLE:
    case E_NETWORK_EXCEPTION:
    case E_REQUEST_TIMED_OUT:
    case E_NOT_CONTROLLER:
    case E_UNKNOWN_SERVER_ERROR: /* the controller has died while a broker was forwarding the request */
        return true;
    default:
        return false;
    }
}

const struct UndeleteTopicResponse *deleted_topics_ask(struct tool *t, const struct UndeleteTopicRequest *in)
{
    const int64_t deadline = session_now(t) + CONTROLLER_PATIENCE_MS * NS_PER_MS;

    for (;;) {
        struct client_call call;

        client_call_init(&call, API_UndeleteTopic, client_any(), in, session_arena(t));
        call.response_more = RESPONSE_MAX;
        session_call(t, &call);
        const struct UndeleteTopicResponse *out = call.out;
        const enum err err = call.err ? call.err : err_of_wire(out->error_code);

        if (err == E_UNSUPPORTED_VERSION) {
            tool_fail(t, "a node of this cluster runs Kafka or an older weir, which keeps no deleted topics");
            return NULL;
        }
        /* A command that has never reached the cluster, and so can't have changed it, has the wrong address. */
        const bool is_hopeless =
            err == E_REFUSED && in->action == UNDELETE_DESCRIBE && uuid_is_zero(in->topic_id);

        if (!error_is_temporary(err) || is_hopeless || session_now(t) >= deadline)
            return tool_response_or_fail(t, &call);
        session_pause(t, RETRY_MS);
    }
}

bool kept_logs_ask(struct tool *t, struct uuid id, struct broker_logs *out)
{
    const struct MetadataResponse *cluster = session_list_brokers(t);
    const struct KeptLogsRequest in = {.topic_id = id};
    struct arena *a = session_arena(t);

    *out = (struct broker_logs){0};
    if (!cluster || cluster->brokers.n == 0)
        return cluster != NULL;
    struct client_call *calls = arena_array(a, struct client_call, cluster->brokers.n);

    for (int i = 0; i < cluster->brokers.n; i++) {
        client_call_init(&calls[i], API_KeptLogs, client_node(cluster->brokers.v[i].node_id), &in, a);
        calls[i].timeout_ns = BROKER_TIMEOUT_MS * NS_PER_MS;
        calls[i].response_more = RESPONSE_MAX;
    }
    session_call_all(t, calls, cluster->brokers.n);
    for (int i = 0; i < cluster->brokers.n; i++) {
        const struct KeptLogsResponse *kept = calls[i].out;

        if (calls[i].err)
            continue;
        each (log, kept->logs)
            *vector_add(a, out) = (struct broker_log){cluster->brokers.v[i].node_id, *log};
    }
    return true;
}

/* ---- finding deleted topics ---- */

const struct UndeleteTopicResponse *deleted_topics_find(struct tool *t)
{
    const char *name = tool_first_argument(t);
    struct UndeleteTopicRequest in = {.action = UNDELETE_DESCRIBE,
                                      .name = name[0] ? SLICE(name) : SLICE_NULL};
    const char *id = flag_is_present(&t->flags, "topic-id") ? flag_text(&t->flags, "topic-id") : NULL;

    if (id && (!uuid_parse(SLICE(id), &in.topic_id) || uuid_is_zero(in.topic_id))) {
        tool_usage(t, "--topic-id takes an id that `weir topics list-deleted` shows");
        return NULL;
    }
    if (!t->session && !session_begin(t))
        return NULL;
    const struct UndeleteTopicResponse *out = deleted_topics_ask(t, &in);

    if (out && out->error_code) {
        tool_fail(t, "the deleted topics can't be listed: %s",
                  tool_error_text(t, out->error_code, out->error_message));
        return NULL;
    }
    if (out && id && name[0] && out->topics.n > 0 && !slice_is(out->topics.v->name, name)) {
        tool_fail(t, "the deleted topic %s was called %.*s, and not %s", id, STR(out->topics.v->name), name);
        return NULL;
    }
    return out;
}

/* What the brokers have left of one deleted topic. */
struct remains {
    int32_t partitions; /* of how many partitions some broker has a log */
    int64_t bytes;      /* on all brokers together */
};

static struct remains count_remains(struct tool *t, const deleted_topic *topic,
                                    const struct broker_logs *logs)
{
    enum { PARTITIONS_MAX = 100000 }; /* the number comes from the controller */
    const int32_t n = min(max(topic->num_partitions, 0), PARTITIONS_MAX);
    bool *has_log = heap_array(t->heap, bool, n + 1);
    struct remains r = {0};

    each (kept, *logs) {
        const int32_t index = kept->log.partition_index;

        if (!uuid_eq(kept->log.topic_id, topic->topic_id) || index < 0 || index >= n)
            continue;
        r.partitions += !has_log[index];
        has_log[index] = true;
        r.bytes += kept->log.bytes;
    }
    heap_free(t->heap, has_log);
    return r;
}

static const char *state_text(struct tool *t, const deleted_topic *topic, struct remains remains)
{
    if (!uuid_is_zero(topic->undeleted_id))
        return arena_printf(&t->arena, "being undeleted as %.*s", STR(topic->undeleted_name));
    if (remains.partitions < topic->num_partitions)
        return arena_printf(&t->arena, "files of only %d partitions", remains.partitions);
    const int64_t left_s = (topic->expires_ms - io_wall_ms(t->io)) / 1000;

    return arena_printf(&t->arena, "kept for %s", text_of_duration(&t->arena, max(left_s, 0)));
}

static void print_topics(struct tool *t, const struct UndeleteTopicResponse *found)
{
    static const struct column columns[] = {
        COLUMN("TOPIC", "{topic}"),           COLUMN("ID", "{id}"),
        COLUMN("DELETED", "{deleted}"),       COLUMN("BY", "{deleted_by|-}"),
        COLUMN("PARTITIONS", "{partitions}"), COLUMN("ON-DISKS", "{bytes}"),
        COLUMN("STATE", "{state}"),           {0}};
    static const struct layout layout = {.columns = columns, .empty = "No deleted topic is kept.\n"};
    struct broker_logs logs = {0};

    if (found->topics.n > 0 && !kept_logs_ask(t, (struct uuid){0}, &logs))
        return;
    rows_begin(&t->rows, NULL, &layout);
    each (topic, found->topics) {
        const struct remains remains = count_remains(t, topic, &logs);
        char id[UUID_TEXT_LEN + 1], deleted[MOMENT_TEXT_LEN + 1];

        uuid_text(topic->topic_id, id);
        row_begin(&t->rows, NULL);
        row_text(&t->rows, "topic", topic->name);
        row_str(&t->rows, "id", id);
        row_str(&t->rows, "deleted", moment_format(topic->deleted_ms, deleted));
        row_text(&t->rows, "deleted_by", topic->deleted_by);
        row_int(&t->rows, "expires_ms", topic->expires_ms);
        row_int(&t->rows, "partitions", topic->num_partitions);
        row_int(&t->rows, "kept_partitions", remains.partitions);
        row_int(&t->rows, "bytes", remains.bytes);
        row_label(&t->rows, "bytes", "%s", text_of_bytes(&t->arena, remains.bytes));
        row_str(&t->rows, "state", state_text(t, topic, remains));
        row_end(&t->rows);
    }
    rows_end(&t->rows);
    if (found->omitted > 0)
        tool_warn(t, "%d older topics aren't shown; `weir topics list-deleted NAME` finds one",
                  found->omitted);
}

const deleted_topic *deleted_topic_choose(struct tool *t)
{
    const char *name =
        flag_given(&t->flags, "topic-id") ? flag_text(&t->flags, "topic-id") : tool_first_argument(t);

    if (!name[0]) {
        tool_usage(t, "the topic's name is missing; `weir topics list-deleted` lists the topics");
        return NULL;
    }
    const struct UndeleteTopicResponse *found = deleted_topics_find(t);

    if (!found)
        return NULL;
    each (topic, found->topics)
        if (found->topics.n == 1 || !uuid_is_zero(topic->undeleted_id))
            return topic;
    if (found->topics.n == 0) {
        tool_fail(t,
                  "no deleted topic %s is kept: it has expired, or was purged or undeleted, as `weir events` "
                  "tells. `weir topics list-deleted` lists those that are kept. For older topics, use `weir "
                  "restore --topic`",
                  name);
        return NULL;
    }
    /* The newest is often an empty topic that a producer has created again, so the command doesn't guess. */
    print_topics(t, found);
    if (!t->ended)
        tool_fail(t, "%d deleted topics were called %s; choose one with --topic-id ID", found->topics.n,
                  name);
    return NULL;
}

/* ---- the commands ---- */

void cmd_topics_list_deleted(struct tool *t)
{
    const struct UndeleteTopicResponse *found = deleted_topics_find(t);

    if (found)
        print_topics(t, found);
}

static bool purge_topic(struct tool *t, const deleted_topic *topic)
{
    const struct UndeleteTopicRequest in = {.action = UNDELETE_PURGE, .topic_id = topic->topic_id};
    const struct UndeleteTopicResponse *out = deleted_topics_ask(t, &in);

    /* An unknown topic has just expired, or the request was repeated. */
    if (out && out->error_code && err_of_wire(out->error_code) != E_UNKNOWN_TOPIC_ID)
        tool_fail(t, "topic %.*s wasn't purged: %s", STR(topic->name),
                  tool_error_text(t, out->error_code, out->error_message));
    return !t->ended;
}

/* Purges the topics that the command names, except those that are being undeleted. Returns their number. */
static int purge_all(struct tool *t)
{
    const struct UndeleteTopicResponse *found = deleted_topics_find(t);
    const int n_found = found ? found->topics.n + found->omitted : 0;
    int n_purged = 0;

    if (n_found == 0 || !screen_confirm(t, CONFIRM_REQUIRED, "%d deleted topic%s will be removed for good",
                                        n_found, n_found == 1 ? "" : "s"))
        return 0;
    /* A response lists only so many topics. The count ends the loop even if an application goes on deleting. */
    while (found) {
        const int n_before = n_purged;

        each (topic, found->topics)
            if (!t->ended && uuid_is_zero(topic->undeleted_id) && purge_topic(t, topic))
                n_purged++;
        const bool has_more = found->omitted > 0 && n_purged > n_before && n_purged < n_found;

        found = has_more && !t->ended ? deleted_topics_find(t) : NULL;
    }
    return n_purged;
}

static int purge_one(struct tool *t)
{
    const deleted_topic *topic = deleted_topic_choose(t);

    if (!topic || !screen_confirm(t, CONFIRM_REQUIRED, "The deleted topic %.*s will be removed for good",
                                  STR(topic->name)))
        return 0;
    return purge_topic(t, topic) ? 1 : 0;
}

void cmd_topics_purge(struct tool *t)
{
    const int n = flag_given(&t->flags, "all") ? purge_all(t) : purge_one(t);

    if (t->ended)
        return;
    row_begin(&t->rows, NULL);
    row_int(&t->rows, "purged", n);
    row_end(&t->rows);
    rows_printf(&t->rows, "Purged %d deleted topic%s.%s\n", n, n == 1 ? "" : "s",
                n > 0 ? " The brokers remove the files within seconds, or when they next start." : "");
}
