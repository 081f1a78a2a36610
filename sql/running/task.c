/* A persistent query. Beside the rows of its flow, of positions.c and of gap.c, its store has these:
 *
 *   #first        the definition of its first run. It has a transaction of its own, so that it is the first row of the topic
 *   #current      the definition of its last run, if it has ever changed
 *   #layout       the plan's state_layout. While the flow has unfinished work, a line follows with the version of its format. So a weir
 *                 that would overlook that work refuses the state
 *   #partitions   how many the topic of the results had at first. A table keeps to these, so that no key moves
 *   #counts       struct sql_counts, in decimal, with blanks between the numbers. An older state may have only the first five
 *
 * Each record counts exactly once because one transaction has its results, its changes of the state, and its
 * position. So before each commit of a running query, assert_may_commit() checks these invariants:
 *  1. Nothing has failed since the start. A failure may leave a record half processed, so the task must be
 *     stopped.
 *  2. The flow has given all its state to the store since it last worked. A record is in the flow only as the
 *     cause of unfinished work.
 *  3. The store has the position behind the last processed record of each partition.
 *  4. The writer has all lines of the processing log.
 * And afterwards:
 *  5. A step that reports SQL_STEP_IDLE leaves nothing uncommitted. sql_task_publish() relies on that.
 *
 * Unfinished work has rows of the plan that began it. So after a change of the query, the earlier definition
 * runs until that work is done. */
#include "sql/running/task.h"
#include "base/check.h"
#include "base/text/text.h"
#include "sql/running/gap.h"
#include "sql/running/sink.h"
#include <inttypes.h>
#include <stdio.h>

#define FIRST_KEY   "#first"
#define CURRENT_KEY "#current"
#define LAYOUT_KEY  "#layout"
#define COUNTS_KEY  "#counts"

#define UNFINISHED_LINE "unfinished work, version 1\n"

enum {
    WAIT_MS = 10,
    UNKNOWN_FIELD_MS = 60000, /* the shortest time between two log lines about unknown fields */
    BUSY_COMMIT_MS = 1000,    /* how often a query commits while it is behind */
    OWNER_CHECK_MS = 1000,    /* how often an idle query looks for a process that has taken over */
    QUIET_HOLD_MS = 3000,     /* A query that is held for longer reports itself as paused. */
    PAUSE_MS = 3000,          /* A query that tries no commit for so long checks its inputs for a gap. */
    PROGRESS_REPORT_MS = 1000,
    NOTICE_MS = 60000,
    NOTICED_LAG_MIN = 10000, /* in records; a smaller lag gives no notice */
    DELAY_MIN_MS = 1000,
    DELAY_MAX_MS = 16000,
};

/* The part of a task that lasts from one start of the query to the next stop. */
struct run {
    struct sql_driver driver;
    struct sql_store *store;
    bool is_sound;      /* The run has started, and nothing has failed since. */
    bool is_unfinished; /* The stored layout says that the flow has unfinished work. */
    struct arena arena;
    struct sql_context context;
    struct sql_sink sink;
    struct sql_processing_log log;
    struct sql_positions *saved; /* for each input, the positions that the store has */
    struct uuid *topic_ids;      /* for each input, its topic's id from before the first read */
    int64_t commit_due_ms, owner_due_ms, lag_notice_due_ms, problem_notice_due_ms, unknown_field_due_ms;
    int64_t watched_ms; /* when check_inputs_after_pause() last ran */
    int64_t stepped_ms; /* when the run started, or last made a step */
};

struct sql_task {
    struct sql_runner runner;
    struct sql_task_options options;
    /* The definition that runs, and the one that should run. They differ only while the unfinished work of an
     * earlier definition is completed. */
    const struct sql_definition *definition, *wanted;
    struct arena arena, scratch;
    struct sql_store store;
    struct run *run; /* NULL while the query is stopped */

    struct sql_report report; /* describes what is committed; has no inputs until that is known */
    struct sql_error last_error;
    int64_t reported_ms; /* when the last report was sent; 0 if none was */
    bool has_progressed; /* The query has committed since the last report. */
};

static int64_t now_ms(const struct sql_task *t)
{
    return sql_cluster_monotonic_ms(t->runner.cluster);
}

/* ---- reports and notices ---- */

/* Updates the task's report with the counts and positions that have just been committed. */
static void note_progress(struct sql_task *t)
{
    const struct run *run = t->run;

    t->has_progressed = true;
    t->report.counts = run->driver.counts;
    t->report.inputs.n = 0;
    for (int i = 0; i < t->definition->inputs.n; i++) {
        struct sql_report_input *input = vector_add(&t->arena, &t->report.inputs);

        input->topic = t->definition->inputs.v[i]->topic;
        each (position, run->saved[i])
            input->position += position->next_offset;
        /* A record with unfinished work doesn't count yet, because a query that waits for this query must get
         * all results of that record. */
        if (run->driver.current && run->driver.current->arrival.input == i)
            input->position--;
    }
}

static void note_gaps(struct sql_task *t, const char *accepted)
{
    if (accepted && strcmp(accepted, t->report.accepted_gaps ?: "") != 0)
        t->report.accepted_gaps = arena_str(&t->arena, SLICE(accepted));
}

/* Takes over the counts and positions that the query's last process has reported, so that a task which has
 * never started doesn't report zeros. */
static void inherit_progress(struct sql_task *t)
{
    struct sql_reports reports;
    struct sql_error ignored;

    if (!sql_reports_read(t->runner.cluster, &t->scratch, t->runner.service_id, &reports, &ignored))
        return;

    const struct sql_report *last = sql_status_find(&reports, t->definition->state_topic);

    t->report.counts = last->counts;
    note_gaps(t, last->accepted_gaps);
    for (int i = 0; i < last->inputs.n && i < t->definition->inputs.n; i++)
        *vector_add(&t->arena, &t->report.inputs) =
            (struct sql_report_input){t->definition->inputs.v[i]->topic, last->inputs.v[i].position};
}

void sql_task_report(struct sql_task *t, enum sql_query_state state, const char *error)
{
    struct sql_report *r = &t->report;
    const bool is_news =
        !t->reported_ms || state != r->state || (error && strcmp(error, r->error ?: "") != 0);

    const int interval_ms = t->has_progressed ? PROGRESS_REPORT_MS : SQL_REPORT_INTERVAL_MS;

    if (!t->options.reporter || (!t->reported_ms && state == SQL_QUERY_WAITING))
        return;
    if (!is_news && now_ms(t) - t->reported_ms < interval_ms)
        return;
    if (!t->reported_ms && r->inputs.n == 0)
        inherit_progress(t);
    if (state == SQL_QUERY_PAUSED || r->state == SQL_QUERY_PAUSED) /* the reason for a pause ends with it */
        r->error = NULL;
    r->state = state;
    r->time_ms = sql_cluster_wall_ms(t->runner.cluster);
    r->lag = -1;
    if (state == SQL_QUERY_RUNNING) /* A record with unfinished work counts as unread. */
        r->lag = sql_merge_lag(t->run->driver.merge) + (t->run->driver.current ? 1 : 0);
    if (error) {
        sql_fail(&t->last_error, "%s", error);
        r->error = t->last_error.message;
        r->error_ms = r->time_ms;
    }
    sql_reporter_send(t->options.reporter, r->state_topic, r);
    t->reported_ms = now_ms(t);
    t->has_progressed = false;
}

static void give_notice(struct run *run, const char *text)
{
    struct sql_output *output = run->driver.runner->output;

    output->notice(output, arena_printf(&run->context.scratch, "%s: %s", run->log.query->id, text));
}

static const char *notice_prefix(enum sql_problem problem)
{
    if (problem == SQL_PROBLEM_EXPRESSION)
        return "a record was processed with an error: ";
    return sql_problem_is_warning(problem) ? "" : "a record was skipped: ";
}

/* Writes a record's problem to the processing log, and at most once a minute also tells the user. */
static void on_problem(struct sql_driver *d, enum sql_problem problem, const char *reason)
{
    struct run *run = (struct run *)d;

    if (problem == SQL_PROBLEM_UNKNOWN_FIELD) {
        /* After a change of a producer, every record may have an unknown field. Few such lines are written,
         * so that the log's limit leaves room for errors. */
        if (run->context.now_ms < run->unknown_field_due_ms)
            return;
        run->unknown_field_due_ms = run->context.now_ms + UNKNOWN_FIELD_MS;
        reason = arena_printf(&run->context.scratch,
                              "the result lacks a field that a record has in %s; " SQL_UNKNOWN_FIELD_ADVICE,
                              reason);
    }
    sql_processing_log_add(&run->log, problem, d->current, reason);
    if (run->context.now_ms < run->problem_notice_due_ms)
        return;
    run->problem_notice_due_ms = run->context.now_ms + NOTICE_MS;
    give_notice(run, arena_printf(&run->context.scratch, "%s%s; the topic %s lists such errors",
                                  notice_prefix(problem), reason, run->log.topic));
}

static void notice_lag(struct sql_task *t)
{
    const int64_t lag = sql_merge_lag(t->run->driver.merge);

    if (lag >= NOTICED_LAG_MIN)
        give_notice(t->run, arena_printf(&t->scratch, "about %" PRId64 " records are still to be read", lag));
    t->run->lag_notice_due_ms = now_ms(t) + NOTICE_MS;
}

/* ---- the definition ---- */

static const char *advise_deletion(struct arena *a, const char *state_topic, const char *sink_topic)
{
    return arena_printf(a, "To start over, delete the topics %s and %s", sink_topic, state_topic);
}

static const char *advise_restart(const struct sql_definition *d)
{
    return sql_is_insert_query(d)
               ? "To start over, TERMINATE the query, and create it again; its old results stay"
               : "To start over, DROP its stream or table with DELETE TOPIC, and create it again";
}

static struct sql_definition *parse_definition(struct arena *a, const char *text, struct sql_error *e)
{
    struct arena scratch;

    arena_init(&scratch, a->heap, SIZE_MAX);

    struct sql_definition *d = sql_definition_load(a, doc_parse(&scratch, SLICE(text), NULL, NULL), e);

    arena_drop(&scratch);
    return d;
}

static const char *format_definition(struct arena *a, const struct sql_definition *d)
{
    struct bytes saved = {.heap = a->heap};

    sql_definition_save(&(struct json){.out = &saved}, NULL, d);

    const char *text = arena_str(a, bytes_slice(&saved));

    bytes_drop(&saved);
    return text;
}

bool sql_task_recall(struct sql_cluster *c, struct arena *a, const char *state_topic, const char *sink_topic,
                     const struct sql_definition **out, struct sql_error *e)
{
    struct sql_store store = {
        .cluster = c, .topic = state_topic, .advice = advise_deletion(a, state_topic, sink_topic)};
    const char *text;

    *out = NULL;
    return sql_store_peek(&store, a, FIRST_KEY, &text, e) && (!text || (*out = parse_definition(a, text, e)));
}

/* Fails for good unless the task's definition can continue the state of the `earlier` one. */
static bool check_change(struct sql_task *t, const struct sql_definition *earlier, struct sql_error *e)
{
    struct sql_error why;

    return sql_definition_may_replace(t->runner.heap, earlier, t->definition, &why) ||
           sql_store_fail_for_good(&t->store, e, "%s. Undo the change, or write to another topic",
                                   why.message);
}

/* For the first start of a query from a file: creates the state's topic, or checks the definition against the
 * query's first one. So most wrong edits are found before the process that still runs the query is fenced. */
static bool prepare_state_topic(struct sql_task *t, struct sql_error *e)
{
    const struct sql_definition *d = t->definition;
    const struct sql_definition *first;

    if (t->options.is_in_catalog || t->store.was_owner)
        return true;
    if (!sql_task_recall(t->runner.cluster, &t->scratch, d->state_topic, d->sink->topic, &first, e))
        return false;
    if (first)
        return check_change(t, first, e);
    return sql_store_create_topic(t->runner.cluster, &t->scratch, d->state_topic, d->sink->topic, e);
}

/* Sets *value to the stored row `key`. If the store has no such row yet, stores *value instead. */
static bool settle_row(struct sql_task *t, const char *key, const char **value, struct sql_error *e)
{
    const char *stored;

    if (!sql_store_get(&t->store, &t->scratch, key, &stored, e))
        return false;
    *value = stored ?: *value;
    return stored || sql_store_put(&t->store, key, *value, e);
}

static bool commit_rows(struct sql_task *t, struct sql_error *e)
{
    return !sql_store_has_changes(&t->store) || sql_store_commit(&t->store, e);
}

static const char *format_layout(struct sql_task *t)
{
    return arena_printf(&t->scratch, "%s%s", t->run->driver.plan->state_layout,
                        t->run->is_unfinished ? UNFINISHED_LINE : "");
}

/* If the state has unfinished work of an earlier definition, makes that one t->definition, because only its
 * plan can finish the work. */
static bool choose_definition(struct sql_task *t, struct sql_error *e)
{
    const char *text;

    if (!t->run->is_unfinished)
        return true;
    if (!sql_store_get(&t->store, &t->scratch, CURRENT_KEY, &text, e) ||
        (!text && !sql_store_get(&t->store, &t->scratch, FIRST_KEY, &text, e)))
        return false;
    if (!text || strcmp(text, format_definition(&t->scratch, t->definition)) == 0)
        return true;

    struct sql_definition *last = parse_definition(&t->arena, text, e);
    if (!last || !check_change(t, last, e))
        return false;
    last->accepted_gap = t->wanted->accepted_gap;
    t->definition = last;
    return true;
}

/* Stores the task's definition and the layout of its state, after checking that both can continue what is
 * stored. Sets *first to the definition of the query's first run. */
static bool settle_definition(struct sql_task *t, const struct sql_definition **first, struct sql_error *e)
{
    const char *text = format_definition(&t->scratch, t->definition);
    const char *layout = format_layout(t);
    const char *first_text = text;
    const char *current_text;

    if (!settle_row(t, FIRST_KEY, &first_text, e) || !commit_rows(t, e))
        return false;
    *first = parse_definition(&t->scratch, first_text, e);
    if (!*first || !sql_store_get(&t->store, &t->scratch, CURRENT_KEY, &current_text, e))
        return false;

    const char *last_text = current_text ?: first_text;
    if (strcmp(last_text, text) != 0) {
        const struct sql_definition *last = parse_definition(&t->scratch, last_text, e);

        if (!last || !check_change(t, last, e) || !sql_store_put(&t->store, CURRENT_KEY, text, e))
            return false;
    }
    return settle_row(t, LAYOUT_KEY, &layout, e) &&
           (strcmp(layout, format_layout(t)) == 0 ||
            sql_store_fail_for_good(&t->store, e,
                                    "another version of weir has stored this query's state in another form"));
}

/* ---- starting and stopping ---- */

static bool on_change(struct sql_flow_output *o, const struct sql_change *change, struct sql_error *e)
{
    struct run *run = (struct run *)o;

    if (sql_cluster_is_interrupted(run->store->cluster)) /* one record may have a million results */
        return sql_fail_interrupted(e);
    return sql_sink_write(&run->sink, run->store->writer, change, e);
}

static bool load_counts(struct sql_task *t, struct sql_error *e)
{
    struct sql_counts *c = &t->run->driver.counts;
    const char *text;

    return sql_store_get(&t->store, &t->scratch, COUNTS_KEY, &text, e) &&
           (!text ||
            sscanf(text, "%" SCNd64 " %" SCNd64 " %" SCNd64 " %" SCNd64 " %" SCNd64 " %" SCNd64, &c->read,
                   &c->written, &c->skipped, &c->failed, &c->late, &c->incomplete) >= 5 ||
            sql_store_fail_for_good(&t->store, e, "the state has invalid counts"));
}

/* Refuses to start without a state if the output topic already has records, because the query would write its
 * results twice. gap.h checks the opposite case: a state whose results are gone. */
static bool check_results(struct sql_task *t, struct sql_error *e)
{
    const char *topic = t->definition->sink->topic;
    const char *first;
    struct sql_offsets starts, ends;

    if (!sql_store_get(&t->store, &t->scratch, FIRST_KEY, &first, e))
        return false;
    if (first || !t->options.needs_empty_sink || sql_is_insert_query(t->definition))
        return true;
    if (!sql_cluster_list_offsets(t->runner.cluster, &t->scratch, topic, SQL_LOG_START, &starts, e) ||
        !sql_cluster_list_offsets(t->runner.cluster, &t->scratch, topic, SQL_LAST_STABLE, &ends, e))
        return false;
    if (ends.sum > starts.sum)
        return sql_fail(e,
                        "the topic %s has records already, and %s has no state that belongs to them. Write "
                        "to another topic, or delete both to start over",
                        topic, t->store.topic);
    return true;
}

/* Stores the output topic's first number of partitions. A table is written only to that many, so that no key
 * moves when partitions are added. */
static bool settle_partitions(struct sql_task *t, struct sql_error *e)
{
    struct sql_sink *sink = &t->run->sink;
    const char *text = arena_printf(&t->scratch, "%d", sink->partitions);
    int64_t at_first;

    if (!settle_row(t, SQL_PARTITIONS_KEY, &text, e))
        return false;
    if (sink->source->is_table && slice_int(SLICE(text), 1, sink->partitions, &at_first))
        sink->partitions = (int32_t)at_first;
    return true;
}

/* Finds the positions at which the query goes on, checks them for a gap, and opens the driver there. An input
 * without stored positions starts at the offsets in the query's `first` definition. */
static bool open_inputs(struct sql_task *t, const struct sql_definition *first, struct sql_error *e)
{
    struct run *run = t->run;
    const int n = t->definition->inputs.n;
    struct sql_positions *starts = arena_array(&t->scratch, struct sql_positions, n);

    run->saved = arena_array(&run->arena, *run->saved, n);
    run->topic_ids = arena_array(&run->arena, *run->topic_ids, n);
    for (int i = 0; i < n; i++) {
        if (!sql_positions_load(&t->store, &t->scratch, i, &starts[i], e))
            return false;

        if (starts[i].n > 0)
            continue;
        each (start, first->starts)
            if (start->input == i && start->at.partition == starts[i].n)
                *vector_add(&t->scratch, &starts[i]) =
                    (struct sql_position){.next_offset = start->at.offset, .last_offset = -1};
    }

    struct sql_gap_check check = {.store = &t->store,
                                  .log = &run->log,
                                  .arena = &t->scratch,
                                  .is_in_catalog = t->options.is_in_catalog,
                                  .positions = starts,
                                  .topic_ids = run->topic_ids,
                                  .results_id = run->sink.topic_id,
                                  .written = run->driver.counts.written};

    if (!sql_gap_settle(&check, e))
        return false;
    note_gaps(t, check.accepted);
    for (int i = 0; i < n; i++)
        if (!sql_positions_load(&t->store, &run->arena, i, &run->saved[i], e))
            return false;
    return sql_driver_open(&run->driver, &t->store.rows, starts, &t->definition->settings, e);
}

static struct run *new_run(struct sql_task *t)
{
    const struct sql_runner *r = &t->runner;
    struct run *run = heap_alloc(r->heap, sizeof(*run));

    run->driver = (struct sql_driver){
        .output.change = on_change, .problem = on_problem, .runner = r, .works_in_parts = true};
    /* The last run may have failed because fast groups were followed by slow ones, so that its transaction
     * timed out. A cautious flow makes sure that this run gets further. */
    run->driver.output.is_cautious = t->store.was_owner;
    run->store = &t->store;
    arena_init(&run->arena, r->heap, SIZE_MAX);
    sql_context_init(&run->context, &run->arena, sql_cluster_wall_ms(r->cluster),
                     sql_cluster_random(r->cluster));
    run->log = (struct sql_processing_log){.cluster = r->cluster,
                                           .topic = sql_processing_log_topic(&run->arena, r->service_id),
                                           .query = t->definition,
                                           .lines.heap = r->heap};
    return run;
}

/* Plans the query, and opens its sink and its store. */
static bool open_run(struct sql_task *t, struct sql_error *e)
{
    const struct sql_definition *d = t->definition;
    const char *layout;

    ASSERT(!t->run);
    struct run *run = t->run = new_run(t);

    run->driver.plan = sql_definition_plan(d, &run->context, e);
    if (!run->driver.plan || !sql_sink_open(&run->sink, d->sink, &run->driver, e) ||
        !sql_cluster_create_own_topic(t->runner.cluster, &t->scratch, run->log.topic, NULL,
                                      &(struct properties){0}, e) ||
        !prepare_state_topic(t, e))
        return false;
    t->store.batch_bytes = (int32_t)max(min(run->sink.batch_bytes_max, SQL_BATCH_BYTES), 1);
    if (!sql_store_open(&t->store, e) || !sql_store_get(&t->store, &t->scratch, LAYOUT_KEY, &layout, e))
        return false;
    run->is_unfinished = layout && strstr(layout, UNFINISHED_LINE);
    return true;
}

/* Says where a starting query reads from, for the notice "running from …". */
static const char *describe_start(const struct run *run, const struct sql_definition *first)
{
    if (run->saved[0].n > 0)
        return "where it had stopped";
    if (first->starts.n > 0 && sql_starts_at_end(&first->settings))
        return "its creation on";
    return "the beginning";
}

bool sql_task_start(struct sql_task *t, struct sql_error *e)
{
    const struct sql_definition *first;

    t->definition = t->wanted;
    if (!open_run(t, e) || !choose_definition(t, e))
        return false;
    if (t->definition != t->wanted) { /* The run was planned with the wrong definition. */
        sql_task_stop(t);
        if (!open_run(t, e))
            return false;
    }

    struct run *run = t->run;

    if (!load_counts(t, e) || !check_results(t, e) || !settle_definition(t, &first, e) ||
        !open_inputs(t, first, e) || !settle_partitions(t, e) || !commit_rows(t, e))
        return false;
    run->is_sound = true;
    note_progress(t);
    run->watched_ms = run->stepped_ms = now_ms(t);
    run->commit_due_ms = now_ms(t) + SQL_TASK_PACE_MS;
    give_notice(run, arena_printf(&t->scratch, "running from %s; the results go to the topic %s",
                                  describe_start(run, first), t->definition->sink->topic));
    notice_lag(t);
    if (run->sink.warning) {
        give_notice(run, run->sink.warning);
        sql_task_report(t, SQL_QUERY_RUNNING, run->sink.warning);
    }
    return true;
}

void sql_task_stop(struct sql_task *t)
{
    struct run *run = t->run;

    if (!run)
        return;
    sql_driver_close(&run->driver);
    sql_store_close(&t->store);
    sql_sink_close(&run->sink);
    bytes_drop(&run->log.lines);
    sql_context_drop(&run->context);
    arena_drop(&run->arena);
    arena_reset(&t->scratch);
    heap_free(t->runner.heap, run);
    t->run = NULL;
}

struct sql_task *sql_task_new(const struct sql_runner *r, const struct sql_definition *d,
                              const struct sql_task_options *options)
{
    struct sql_task *t = heap_alloc(r->heap, sizeof(*t));

    *t = (struct sql_task){.runner = *r, .options = *options, .definition = d, .wanted = d};
    arena_init(&t->arena, r->heap, SIZE_MAX);
    arena_init(&t->scratch, r->heap, SIZE_MAX);
    t->store = (struct sql_store){
        .cluster = r->cluster,
        .output = r->output,
        .topic = d->state_topic,
        .advice = options->is_in_catalog ? advise_restart(d)
                                         : advise_deletion(&t->arena, d->state_topic, d->sink->topic),
        .directory = r->state_dir,
        .owner = options->owner,
        .is_assigned = options->server != NULL,
    };
    t->report = (struct sql_report){.state_topic = d->state_topic,
                                    .id = d->id,
                                    .server = options->server,
                                    .is_headless = !options->is_in_catalog};
    return t;
}

struct sql_task *sql_task_open(const struct sql_runner *r, const struct sql_definition *d,
                               struct sql_error *e)
{
    struct sql_task *t = sql_task_new(r, d, &(struct sql_task_options){.owner = sql_owner_new(r->cluster)});

    if (sql_task_start(t, e))
        return t;
    sql_task_close(t);
    return NULL;
}

void sql_task_close(struct sql_task *t)
{
    if (!t)
        return;
    sql_task_stop(t);
    arena_drop(&t->scratch);
    arena_drop(&t->arena);
    heap_free(t->runner.heap, t);
}

bool sql_task_has_successor(const struct sql_task *t)
{
    return t->store.has_successor;
}

int sql_task_next_delay(int last_ms, int64_t ran_ms)
{
    if (last_ms == 0 || ran_ms > DELAY_MAX_MS)
        return DELAY_MIN_MS;
    return last_ms < DELAY_MAX_MS ? 2 * last_ms : DELAY_MAX_MS;
}

/* ---- running ---- */

static bool rule_out_gap(struct sql_task *t, struct sql_error *e)
{
    return sql_gap_rule_out(t->runner.cluster, &t->scratch, t->definition, t->run->saved, e);
}

/* If a gap explains the final error `e`, replaces that error by a retriable one. The task then starts again,
 * which it must do to name the gap. */
static void blame_gap(struct sql_task *t, struct sql_error *e)
{
    struct sql_error gap;

    if (!e->retriable && !e->interrupted && !e->is_denied && !rule_out_gap(t, &gap))
        *e = gap;
}

/* Looks for a gap if the process has stood still for PAUSE_MS. A reader notices by itself that its topic is
 * deleted, but not if the topic is created and filled again while the process is paused or cut off. */
static bool check_inputs_after_pause(struct sql_task *t, struct sql_error *e)
{
    const bool ok = now_ms(t) - t->run->watched_ms < PAUSE_MS || rule_out_gap(t, e);

    t->run->watched_ms = now_ms(t);
    return ok;
}

static bool save_positions(struct sql_task *t, struct sql_error *e)
{
    for (int i = 0; i < t->definition->inputs.n; i++) {
        const struct sql_source *input = t->definition->inputs.v[i];
        const struct sql_positions current = sql_merge_positions(t->run->driver.merge, &t->scratch, i);

        if ((input->is_table && !sql_gap_watch_tombstones(&t->store, &t->scratch, i, input->topic,
                                                          &t->run->saved[i], t->run->driver.merge, e)) ||
            !sql_positions_save(&t->store, &t->run->arena, i, &current, &t->run->saved[i], e))
            return false;
    }
    return true;
}

/* Keeps the stored layout in step with whether the flow has unfinished work. */
static bool save_layout(struct sql_task *t, struct sql_error *e)
{
    if (t->run->is_unfinished == sql_flow_has_work(t->run->driver.flow))
        return true;
    t->run->is_unfinished = !t->run->is_unfinished;
    return sql_store_put(&t->store, LAYOUT_KEY, format_layout(t), e);
}

/* Checks that no input topic and not the output topic was created again since the run began. */
static bool confirm_topic_ids(struct sql_task *t, struct sql_error *e)
{
    for (int i = 0; i < t->definition->inputs.n; i++)
        if (!sql_positions_confirm_id(&t->store, &t->scratch, i, t->definition->inputs.v[i]->topic,
                                      t->run->topic_ids[i], e))
            return false;
    return sql_sink_confirm_topic(&t->run->sink, e);
}

/* Asserts the invariants 1 to 4 at the head of this file. */
static void assert_may_commit(struct sql_task *t)
{
    const struct run *run = t->run;

    ASSERT(run->is_sound && !run->driver.flow_has_failed);                            /* 1 */
    ASSERT(!run->driver.needs_flush && (!run->driver.current || run->is_unfinished)); /* 2 */
    ASSERT(run->is_unfinished == sql_flow_has_work(run->driver.flow));
    for (int i = 0; i < t->definition->inputs.n; i++) { /* 3 */
        const struct sql_positions current = sql_merge_positions(run->driver.merge, &t->scratch, i);

        ASSERT(current.n == run->saved[i].n);
        for (int k = 0; k < current.n; k++)
            ASSERT(current.v[k].next_offset == run->saved[i].v[k].next_offset);
    }
    ASSERT(run->log.lines.len == 0); /* 4 */
}

static bool commit_transaction(struct sql_task *t, struct sql_error *e)
{
    assert_may_commit(t);
    return sql_store_commit(&t->store, e);
}

/* Returns true if there is anything to commit. A result or a line of the log normally comes with a change of
 * the store, but not if a broker has sent the same offset twice. */
static bool has_uncommitted_work(const struct sql_task *t)
{
    return sql_store_has_changes(&t->store) || t->run->driver.counts.written != t->report.counts.written ||
           t->run->log.lines.len > 0;
}

static bool save_counts(struct sql_task *t, struct sql_error *e)
{
    const struct sql_counts *c = &t->run->driver.counts;
    const char *text =
        arena_printf(&t->scratch, "%" PRId64 " %" PRId64 " %" PRId64 " %" PRId64 " %" PRId64 " %" PRId64,
                     c->read, c->written, c->skipped, c->failed, c->late, c->incomplete);

    return sql_store_put(&t->store, COUNTS_KEY, text, e);
}

/* Commits the query's results, state and positions in one transaction. A query with nothing to commit
 * wouldn't notice a new owner or a deleted output topic, so it looks for both at intervals instead. */
static bool commit(struct sql_task *t, struct sql_error *e)
{
    struct run *run = t->run;

    if (!check_inputs_after_pause(t, e) || !sql_driver_flush(&run->driver, e) || !save_positions(t, e) ||
        !save_layout(t, e))
        return false;
    if (has_uncommitted_work(t)) {
        if (!confirm_topic_ids(t, e) || !sql_processing_log_send(&run->log, t->store.writer, e) ||
            !save_counts(t, e) || !commit_transaction(t, e))
            return false;
        run->driver.output.is_cautious = false;
        note_progress(t);
    } else if (now_ms(t) < run->owner_due_ms) {
        return true;
    } else if (!sql_store_check_owner(&t->store, e) || !sql_sink_confirm_topic(&run->sink, e)) {
        return false;
    }
    run->owner_due_ms = now_ms(t) + OWNER_CHECK_MS;
    return sql_store_update_file(&t->store, e);
}

static enum sql_step end_step(struct sql_task *t, enum sql_step step)
{
    ASSERT(step != SQL_STEP_IDLE || !has_uncommitted_work(t)); /* 5 */
    t->run->is_sound = step != SQL_STEP_FAILED;
    return step;
}

enum sql_step sql_task_step(struct sql_task *t, struct sql_error *e)
{
    struct run *run = t->run;

    ASSERT(run->is_sound);
    const enum sql_read read = sql_driver_step(&run->driver, e);

    arena_reset(&t->scratch);
    run->stepped_ms = now_ms(t);
    if (read == SQL_READ_FAILED) {
        blame_gap(t, e);
        return end_step(t, SQL_STEP_FAILED);
    }

    /* An earlier definition runs only until its work is finished and committed. Then the wanted one
     * starts. */
    const bool is_outdated = t->definition != t->wanted && !sql_flow_has_work(run->driver.flow);

    if (read == SQL_READ_CAUGHT_UP || is_outdated || now_ms(t) >= run->commit_due_ms) {
        if (!commit(t, e))
            return end_step(t, SQL_STEP_FAILED);
        run->commit_due_ms = now_ms(t) + BUSY_COMMIT_MS;
        sql_task_report(t, SQL_QUERY_RUNNING, NULL);
    } else if (read == SQL_READ_WAIT) {
        sql_cluster_wait(t->runner.cluster, WAIT_MS);
    }
    if (now_ms(t) >= run->lag_notice_due_ms)
        notice_lag(t);
    if (is_outdated && !run->is_unfinished) {
        sql_task_stop(t);
        return sql_task_start(t, e) ? SQL_STEP_BUSY : SQL_STEP_FAILED;
    }
    return end_step(t, read == SQL_READ_CAUGHT_UP && !run->is_unfinished ? SQL_STEP_IDLE : SQL_STEP_BUSY);
}

enum sql_step sql_task_hold(struct sql_task *t, const char *awaited, struct sql_error *e)
{
    ASSERT(t->run->is_sound);
    arena_reset(&t->scratch);
    if (!commit(t, e))
        return end_step(t, SQL_STEP_FAILED);
    t->run->driver.refresh_due_ms = 0; /* the next step must know all that was written meanwhile */
    t->run->commit_due_ms = now_ms(t) + BUSY_COMMIT_MS;
    if (now_ms(t) - t->run->stepped_ms < QUIET_HOLD_MS)
        sql_task_report(t, SQL_QUERY_RUNNING, NULL);
    else
        sql_task_report(t, SQL_QUERY_PAUSED, arena_printf(&t->scratch, "it waits for %s", awaited));
    return end_step(t, SQL_STEP_IDLE);
}

/* Commits one more transaction, which has only a checkpoint. Brokers may confirm a commit before readers can
 * see its records, but they accept the next transaction only afterwards. */
bool sql_task_publish(struct sql_task *t, struct sql_error *e)
{
    ASSERT(!has_uncommitted_work(t));
    t->run->is_sound = commit_transaction(t, e);
    return t->run->is_sound;
}
