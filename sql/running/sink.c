/* Turns the changes of a query's result into records that the output topic accepts. */
#include "sql/running/sink.h"
#include "base/text/text.h"

enum {
    DEFAULT_BATCH_BYTES = 1048588, /* Kafka's default of max.message.bytes */
    WRITER_BYTES_MAX = 32 << 20,
    FRAMING_BYTES = 100, /* the most that a batch adds to the key and value of its only record */
    HEADER_FRAMING_BYTES = 10,
    DELIVERY_MS = 60000, /* how much a record may age on its way to the broker */
};

/* Returns a topic's numeric setting, or `otherwise` if the setting is missing or negative. */
static int64_t get_limit(const struct properties *settings, const char *name, int64_t otherwise)
{
    const char *text = properties_get(settings, name) ?: "";
    int64_t limit;

    return slice_int(SLICE(text), 0, INT64_MAX, &limit) ? limit : otherwise;
}

const char *sql_sink_check_retention(struct arena *a, const struct sql_source *sink,
                                     const struct sql_select *select, const struct properties *settings)
{
    const long long needed_ms = sql_window_lifetime_ms(sink, select);

    if (needed_ms <= 0 || !strstr(properties_get(settings, "cleanup.policy") ?: "delete", "delete"))
        return NULL;
    if (get_limit(settings, "retention.bytes", INT64_MAX) < INT64_MAX)
        return arena_printf(
            a,
            "the topic %s can delete results while their windows are open, because it has retention.bytes; "
            "run `weir configs --alter --topic %s --add-config retention.bytes=-1`",
            sink->topic, sink->topic);
    if (get_limit(settings, "retention.ms", INT64_MAX) >= needed_ms)
        return NULL;
    return arena_printf(
        a,
        "the topic %s deletes results while their windows are open, because its retention is shorter than a "
        "window's "
        "size plus its grace period; run `weir configs --alter --topic %s --add-config retention.ms=%lld`, "
        "or shorten the GRACE PERIOD",
        sink->topic, sink->topic, needed_ms);
}

/* Reads the topic's limits from its settings. If the user may not read the settings, the defaults are
 * assumed. */
static bool read_limits(struct sql_sink *s, struct sql_cluster *c, struct sql_error *e)
{
    const struct sql_plan *plan = s->driver->plan;
    struct properties settings = {0};

    if (!sql_cluster_topic_settings(c, s->source->topic, &s->scratch, &settings, e) && !e->is_denied)
        return false;

    const char *policy = properties_get(&settings, "cleanup.policy");
    const bool sets_time =
        strcmp(properties_get(&settings, "message.timestamp.type") ?: "", "LogAppendTime") == 0;

    s->warning = sql_sink_check_retention(plan->context->arena, s->source, plan->select, &settings);
    s->needs_key = policy ? strstr(policy, "compact") != NULL : s->source->is_table;
    s->batch_bytes_max = get_limit(&settings, "max.message.bytes", DEFAULT_BATCH_BYTES);
    if (s->batch_bytes_max > WRITER_BYTES_MAX)
        s->batch_bytes_max = WRITER_BYTES_MAX;
    s->before_ms_max =
        sets_time ? INT64_MAX : get_limit(&settings, "message.timestamp.before.max.ms", INT64_MAX);
    s->after_ms_max =
        sets_time ? INT64_MAX : get_limit(&settings, "message.timestamp.after.max.ms", INT64_MAX);
    return true;
}

/* Checks that the query's columns can be cast to the sink's, and makes room for a cast row if any type
 * differs. That happens with INSERT INTO, whose columns may be narrower than those of its stream. */
static bool match_columns(struct sql_sink *s, struct sql_error *e)
{
    const struct sql_plan *plan = s->driver->plan;
    const struct sql_columns *from = &plan->result.columns;
    const struct sql_columns *to = &s->source->columns;
    bool fits = from->n == to->n;
    bool is_same = true;

    for (int i = 0; fits && i < to->n; i++) {
        fits = sql_can_cast(from->v[i].field.type, to->v[i].field.type);
        is_same &= sql_type_equal(from->v[i].field.type, to->v[i].field.type);
    }
    if (!is_same)
        s->values = arena_array(plan->context->arena, *s->values, to->n);
    return fits || sql_fail(e, "the query's columns don't fit those of %s", s->source->name);
}

/* Returns the option with which `weir topics --create` gives the sink's topic the right cleanup policy. */
static const char *cleanup_option(const struct sql_source *sink)
{
    if (!sink->is_table)
        return "";
    return sink->window.kind ? " --config cleanup.policy=compact,delete" : " --config cleanup.policy=compact";
}

/* Counts the partitions of the sink's topic. If there is no such topic, fails with the command that creates
 * it. */
static bool count_partitions(const struct sql_sink *s, int32_t *partitions, struct sql_error *e)
{
    if (!sql_cluster_count_partitions(s->driver->runner->cluster, s->source->topic, partitions, e))
        return false;
    if (*partitions > 0)
        return true;
    sql_fail(
        e,
        "there is no topic %s for the results. If it was deleted, `weir topics undelete %s` may bring it "
        "back. Otherwise run `weir topics --create --topic %s%s`; the query then says how to go on",
        s->source->topic, s->source->topic, s->source->topic, cleanup_option(s->source));
    e->retriable = true; /* This broker may not know a new topic yet. */
    return false;
}

bool sql_sink_open(struct sql_sink *s, const struct sql_source *source, struct sql_driver *driver,
                   struct sql_error *e)
{
    const struct sql_runner *r = driver->runner;

    *s = (struct sql_sink){
        .source = source, .driver = driver, .encoder = sql_encoder_new(r->heap, r->cluster, source)};
    arena_init(&s->scratch, r->heap, SIZE_MAX);
    return match_columns(s, e) &&
           sql_cluster_find_topic_id(r->cluster, source->topic, SQL_ANY_BROKER, &s->topic_id, e) &&
           count_partitions(s, &s->partitions, e) && read_limits(s, r->cluster, e);
}

bool sql_sink_confirm_topic(const struct sql_sink *s, struct sql_error *e)
{
    struct sql_topic_id now;
    int32_t partitions;

    if (!sql_cluster_find_topic_id(s->driver->runner->cluster, s->source->topic, SQL_ANY_BROKER, &now, e))
        return false;
    if (uuid_is_zero(now.uuid))
        return count_partitions(s, &partitions, e);
    if (uuid_eq(now.uuid, s->topic_id.uuid))
        return true;
    sql_fail(e, "the topic %s has a new id", s->source->topic);
    e->retriable = true; /* The next start decides from the committed state whether this is a gap. */
    return false;
}

void sql_sink_close(struct sql_sink *s)
{
    sql_encoder_drop(s->encoder);
    arena_drop(&s->scratch);
}

static bool encode_change(struct sql_sink *s, struct sql_change change, struct sql_record *out,
                          struct sql_error *e)
{
    const struct sql_columns *from = &s->driver->plan->result.columns;
    const struct sql_columns *to = &s->source->columns;

    if (s->values) {
        arena_reset(&s->scratch);
        for (int i = 0; i < to->n; i++)
            if (!sql_value_cast(&s->scratch, &change.values[i], from->v[i].field.type, to->v[i].field.type,
                                &s->values[i], e))
                return false;
        change.values = s->values;
    }
    return sql_encode(s->encoder, &change, out, e);
}

/* Returns why the topic would refuse the record, or NULL if the topic accepts it. */
static const char *find_refusal(const struct sql_sink *s, const struct sql_record *r)
{
    size_t bytes = FRAMING_BYTES + r->key.len + r->value.len;

    for (int i = 0; i < r->n_headers; i++)
        bytes += HEADER_FRAMING_BYTES + r->headers[i].name.len + r->headers[i].value.len;
    if (bytes > (size_t)s->batch_bytes_max)
        return "the result is too large for the max.message.bytes of its topic";
    if (s->needs_key && !r->key.p)
        return "the result has no key, and its topic is compacted";
    return NULL;
}

/* Changes a timestamp that the topic would refuse, and reports that as a warning. The result can't simply be
 * left out: a group or a joined row keeps its newest time, so the later results of its key would be lost
 * too. */
static void fit_time(const struct sql_sink *s, struct sql_record *r)
{
    const int64_t now_ms = s->driver->plan->context->now_ms;
    const int64_t oldest_ms = max(now_ms - s->before_ms_max + min(s->before_ms_max / 2, DELIVERY_MS), 0);

    if (r->timestamp < oldest_ms) {
        r->timestamp = oldest_ms;
        s->driver->problem(
            s->driver, SQL_PROBLEM_TIME,
            "a result got a later time, to fit the message.timestamp.before.max.ms of its topic");
    } else if (r->timestamp - now_ms > s->after_ms_max) {
        r->timestamp = now_ms;
        s->driver->problem(
            s->driver, SQL_PROBLEM_TIME,
            "a result got the present time, to fit the message.timestamp.after.max.ms of its topic");
    }
}

bool sql_sink_write(struct sql_sink *s, struct sql_writer *writer, const struct sql_change *change,
                    struct sql_error *e)
{
    const struct sql_merged *cause = s->driver->current;
    struct sql_record record;

    if (!encode_change(s, *change, &record, e)) {
        if (!sql_is_misfit(e))
            return false;
        sql_driver_add_problem(s->driver, SQL_PROBLEM_ENCODING, e->message);
        return true;
    }
    /* Only a stream's result gets the headers of its cause, because a table's row may come from many
     * records. */
    if (cause && !s->source->is_table) {
        sql_encoder_pass_headers(s->encoder, cause->record, &record);
        if (cause->record->has_unreadable_headers)
            sql_driver_add_problem(
                s->driver, SQL_PROBLEM_EXPRESSION,
                "the record has more headers than can be read, so they are left out of its result");
    }

    const char *refusal = find_refusal(s, &record);
    if (refusal) {
        sql_driver_add_problem(s->driver, SQL_PROBLEM_WRITING, refusal);
        return true;
    }
    fit_time(s, &record);
    if (record.key.p)
        record.partition = sql_partition_of_key(record.key, s->partitions);
    else
        record.partition = cause ? cause->record->partition % s->partitions : 0;
    s->driver->counts.written++;
    return sql_writer_send(writer, s->source->topic, &record, e);
}
