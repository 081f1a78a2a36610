#include "broker/events/events.h"
#include "base/check.h"
#include "base/pool.h"
#include "base/text/text.h"
#include "base/trace.h"
#include "base/whole_file.h"
#include "broker/events/history.h"
#include "cluster/findings.h"
#include "log/dir/reserve.h"

enum { WAITING_MAX = 4096, STREAK_TICK_MS = 2000, RETRY_MS = 60000 };

/* The file is never larger than this, even if it was written with the highest events.max.bytes. */
enum { FILE_BYTES_MAX = 3 * (64 << 20) };

/* The file isn't written if that would leave less than this free. The disk's last bytes are for the metadata
 * log and its reserve. */
enum { DISK_ROOM = 4 * LOG_RESERVE_BYTES };

/* One write of the file. While the write runs, only the pool uses this struct. */
struct save {
    struct pool_job job;
    bool is_running;
    struct bytes bytes;
    int64_t at; /* where the bytes are appended, or 0 if they replace the whole file */
    int64_t last_id;
    enum err err;
};

struct events {
    struct node *node;
    struct loop *loop;
    struct event_history history;
    struct timer streak_due;
    struct trace_listener listener;
    atomic_int waiting; /* messages on their way to the loop */
    atomic_bool is_closed;

    struct pool_queue queue;
    struct save save;
    struct timer save_due;
    int64_t saved_id;   /* the file has the events up to this id */
    int64_t file_bytes; /* the file's size, or 0 if the file is missing or its end is unknown */
    struct msg stop, *stop_call;
    struct msg *stopped; /* stop_call, once no more events are expected */
};

/* ---- the file ---- */

/* Runs in the pool. */
static void write_file(struct pool_job *job)
{
    struct events *all = container_of(job, struct events, save.job);
    struct save *s = &all->save;
    struct io *io = all->node->io;
    const char *dir = config_metadata_dir(all->node->config);
    const struct slice bytes = bytes_slice(&s->bytes);
    struct file *file;
    int64_t free_bytes, all_bytes;

    s->err = path_space(io, dir, &free_bytes, &all_bytes);
    if (!s->err && free_bytes < (int64_t)bytes.len + DISK_ROOM)
        s->err = E_FULL;
    if (s->err)
        return;
    if (s->at == 0) {
        s->err = whole_file_replace(io, dir, EVENTS_FILE, bytes);
        return;
    }
    char *path = path_join(all->node->heap, dir, EVENTS_FILE);

    s->err = file_open(io, path, FILE_WRITE, &file);
    if (!s->err) {
        s->err = file_write(file, s->at, &bytes, 1);
        file_unref(file);
    }
    heap_free(all->node->heap, path);
}

static void schedule_save(struct events *all, int64_t ms)
{
    if (all->saved_id < all->history.last_id && !all->save.is_running && list_empty(&all->save_due.link))
        timer_set(all->loop, &all->save_due, loop_now(all->loop) + ms * NS_PER_MS);
}

static void save_or_finish_stop(struct events *all);

static void on_saved(struct msg *call)
{
    struct events *all = container_of(call, struct events, save.job.call);
    struct save *s = &all->save;

    s->is_running = false;
    all->file_bytes = s->err ? 0 : s->at + (int64_t)s->bytes.len;
    if (!s->err || all->stopped) /* a stopping node doesn't try again */
        all->saved_id = s->last_id;
    bytes_drop(&s->bytes);
    if (all->stopped)
        save_or_finish_stop(all);
    else
        schedule_save(all, s->err ? RETRY_MS : EVENTS_SAVE_MS);
}

/* Appends the new events to the file. Once the file is twice as large as the history can be, the file is
 * written anew instead. */
static void begin_save(struct timer *timer)
{
    struct events *all = container_of(timer, struct events, save_due);
    struct save *s = &all->save;
    const bool appends = all->saved_id > 0 && all->file_bytes > 0 &&
                         all->file_bytes < 2 * config_int(all->node->config, C_events_max_bytes);

    *s = (struct save){
        .is_running = true, .at = appends ? all->file_bytes : 0, .last_id = all->history.last_id};
    bytes_init(&s->bytes, all->node->heap);
    event_history_write(&all->history, appends ? all->saved_id : 0, &s->bytes);
    pool_call(all->loop, &all->queue, &s->job, write_file, on_saved);
}

/* Loads the events of the previous run. After a damaged file, file_bytes stays 0, so the next save replaces
 * the file. */
static void load_file(struct events *all)
{
    char *path = path_join(all->node->heap, config_metadata_dir(all->node->config), EVENTS_FILE);
    struct bytes file;

    bytes_init(&file, all->node->heap);
    if (!whole_file_read(all->node->io, path, FILE_BYTES_MAX, &file) &&
        event_history_load(&all->history, bytes_slice(&file)))
        all->file_bytes = (int64_t)file.len;
    all->saved_id = all->history.last_id;
    bytes_drop(&file);
    heap_free(all->node->heap, path);
}

/* ---- adding ---- */

struct posted_event {
    struct msg msg;
    struct events *all;
    uint64_t source, streak;
    struct bytes encoded;
};

static void set_timers(struct events *all)
{
    if (all->stopped)
        return;
    if (list_empty(&all->streak_due.link) && all->history.streaks.count > 0)
        timer_set(all->loop, &all->streak_due, loop_now(all->loop) + STREAK_TICK_MS * NS_PER_MS);
    schedule_save(all, EVENTS_SAVE_MS);
}

static void on_streak_due(struct timer *timer)
{
    struct events *all = container_of(timer, struct events, streak_due);

    event_history_tick(&all->history, loop_now(all->loop) / NS_PER_MS);
    set_timers(all);
}

static void receive_event(struct msg *msg)
{
    struct posted_event *p = container_of(msg, struct posted_event, msg);
    struct events *all = p->all;

    atomic_fetch_sub(&all->waiting, 1);
    event_history_add(&all->history, bytes_slice(&p->encoded), p->source, p->streak,
                      loop_now(all->loop) / NS_PER_MS);
    set_timers(all);
    bytes_drop(&p->encoded);
    heap_free(all->node->heap, p);
}

void events_add_about(struct events *all, const struct event *e, const struct event_topics *topics)
{
    const int waiting_max = strcmp(e->kind, EVENT_CLIENT) == 0 ? WAITING_MAX / 4 : WAITING_MAX;

    if (!all || atomic_load(&all->is_closed) || atomic_load(&all->waiting) >= waiting_max)
        return;
    struct posted_event *p = heap_alloc(all->node->heap, sizeof(*p));

    p->all = all;
    /* An event that names no source counts for its streak, or else for its kind. */
    p->source = e->source ?: e->streak;
    if (!p->source)
        p->source = event_key(0, SLICE(e->kind));
    p->streak = e->streak;
    bytes_init(&p->encoded, all->node->heap);
    event_encode(e, topics, io_wall_ms(all->node->io), &p->encoded);
    atomic_fetch_add(&all->waiting, 1);
    loop_post(all->loop, &p->msg, receive_event);
}

void events_add(struct events *all, const struct event *e)
{
    events_add_about(all, e, &(struct event_topics){0});
}

void events_read(const struct events *all, const struct NodeEventsRequest *in, struct arena *a,
                 struct NodeEventsResponse *out)
{
    event_history_read(&all->history, in, a, out);
}

struct given_up_list events_given_up(const struct events *all, struct arena *a)
{
    const int64_t recent_ms = finding_kinds[FINDING_RECORDS_GIVEN_UP_EARLIER].limit * 60 * 1000;

    return event_history_given_up(&all->history, io_wall_ms(all->node->io) - recent_ms, a);
}

/* ---- events and the log ---- */

/* Returns the kind of event that a log line causes, or NULL if the line is no event. Every warning and error
 * is an event. */
static const char *kind_of_line(enum trace_id id)
{
    switch (id) {
#define LOGGED(row, kind)                                                                                    \
    case TR_##row:                                                                                           \
        return kind;
#include "broker/events/logged.def"
#undef LOGGED
#define LOSS(row) case TR_##row:
#include "broker/events/losses.def"
#undef LOSS
        return EVENT_LOSS;
    default:
        return trace_level_of(id) <= TRACE_WARN ? EVENT_PROBLEM : NULL;
    }
}

static void on_log_line(struct trace_listener *listener, enum trace_id id, const char *text)
{
    struct events *all = container_of(listener, struct events, listener);
    const char *kind = kind_of_line(id);
    struct arena a;

    ASSERT(kind); /* listener.wants has only the log lines that have a kind */
    arena_init(&a, all->node->heap, SIZE_MAX);
    const struct event_topics topics = event_topics_of_text(SLICE(text), &a);
    struct event e = {.kind = kind,
                      .is_warning = trace_level_of(id) <= TRACE_WARN,
                      .text = text,
                      .streak = event_key(0, SLICE(trace_name(id)))};
    const char *colon = strstr(text, ": ");

    /* A loss shares a line only with those that differ in nothing but the partition. */
    if (strcmp(kind, EVENT_LOSS) == 0 && colon) {
        event_add_name(&e, slice_head(SLICE(text), (size_t)(colon - text)));
        e.text = colon + 2;
        e.source = e.streak;
        e.streak = event_key(e.source, SLICE(e.text));
    }
    events_add_about(all, &e, &topics);
    arena_drop(&a);
}

/* Logs a rebalance when it gets a line in the history. A client can cause rebalances at will, so the log
 * relies on the history to count the repetitions. */
static void log_if_rebalance(struct event_history *h, const recorded_event *e)
{
    const struct slice member = e->names.n > 0 ? e->names.v[0] : SLICE("");

    if (slice_is(e->kind, EVENT_GROUP))
        TRACE(container_of(h, struct events, history)->node->io, group_rebalances, STR(e->text),
              member.len > 0 ? ": " : "", STR(member), (long long)e->count);
}

/* ---- start and stop ---- */

struct events *events_new(struct node *node, struct loop *loop)
{
    struct events *all = heap_alloc(node->heap, sizeof(*all));
    uint64_t seed;

    all->node = node;
    all->loop = loop;
    io_random(node->io, &seed, sizeof(seed));
    event_history_init(&all->history, node->heap, seed, (size_t)config_int(node->config, C_events_max_bytes));
    all->history.on_streak_line = log_if_rebalance;
    all->streak_due.fire = on_streak_due;
    all->save_due.fire = begin_save;
    list_init(&all->streak_due.link);
    list_init(&all->save_due.link);
    pool_queue_init(&all->queue, node->pool, 1);
    load_file(all);
    all->listener.hear = on_log_line;
    for (enum trace_id id = 0; id < TR_COUNT; id++)
        all->listener.wants[id] = kind_of_line(id) != NULL;
    trace_set_listener(io_trace(node->io), &all->listener);
    return all;
}

static void save_or_finish_stop(struct events *all)
{
    if (all->save.is_running)
        return;
    if (all->saved_id < all->history.last_id)
        begin_save(&all->save_due);
    else
        loop_return(all->stopped);
}

/* Runs after all events that were already on their way to the loop, and saves them with the counted
 * repetitions. */
static void stop_recording(struct msg *msg)
{
    struct events *all = container_of(msg, struct events, stop);

    all->stopped = all->stop_call;
    timer_stop(&all->streak_due);
    timer_stop(&all->save_due);
    event_history_tick(&all->history, INT64_MAX);
    save_or_finish_stop(all);
}

void events_stop(struct events *all, struct msg *call)
{
    atomic_store(&all->is_closed, true);
    all->stop_call = call;
    loop_post(all->loop, &all->stop, stop_recording);
}

void events_drop(struct events *all)
{
    trace_set_listener(io_trace(all->node->io), NULL);
    event_history_drop(&all->history);
    heap_free(all->node->heap, all);
}
