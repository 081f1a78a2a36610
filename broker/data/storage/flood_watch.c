#include "broker/data/storage/flood_watch.h"
#include "base/fairness/account.h"
#include "base/text/text.h"
#include "base/whole_file.h"
#include "broker/data/storage/kept_logs.h"
#include "broker/data/storage/store_internal.h"
#include "broker/node/reports.h"
#include "log/dir/reserve.h"
#include "log/retention.h"
#include "net/client_log.h"

enum {
    SURVEY_MS = 2000,
    SURVEYS_PER_WINDOW = 8, /* a survey also begins when 1/8 of the window has been appended */
    STILL_GROWS_MS = 60000, /* status names a flooder that isn't refused until this long after it has grown */
    FILE_BYTES_MAX = 1 << 16 /* of weir-disk-growth */
};

/* The user who has written most to a flooder, as far as one survey has found. */
struct flood_writer {
    const struct topic_growth *topic;
    struct account *user;
    int64_t lead;
};

struct watched_disk {
    struct flood_watch *watch;
    const char *path; /* NULL if the directory was offline at the start */
    /* The serving loops share these four fields. The first counts bytes, and the next two are values that
     * this count may reach. */
    _Atomic int64_t appended, survey_at, last_space_at;
    atomic_bool is_busy; /* true while a survey runs, and while none may begin. Whoever sets it begins one */
    _Atomic int64_t copied; /* the part of `appended` that replicas have copied to catch up */

    struct timer timer;
    struct msg wake;
    struct pool_queue queue;
    struct pool_job job;
    int next_loop; /* the serving loop that the survey visits next */
    struct disk_sample sample;
    bool may_refuse;
    struct disk_growth growth;
    VECTOR(struct flood_writer) writers;
    bool is_idle;         /* then `timer` isn't set, and the next append asks for a survey */
    bool had_flooders;    /* after the last survey */
    bool has_reported;    /* the last report has named a topic */
    struct bytes refused; /* the names of the refused topics, as last logged */
    struct bytes file;    /* what weir-disk-growth should have; empty if there should be no such file */
    bool must_save;
};

struct flood_watch {
    struct node *node;
    struct loop *loop;
    bool is_started;
    struct msg *stopped;
    int n_awaited; /* the surveys that `stopped` waits for */
    int n;
    struct watched_disk v[]; /* in the order of log.dirs */
};

static void begin_survey(struct msg *msg);
static void read_space(struct pool_job *job);
static void on_space_read(struct msg *call);
static void add_loop_growth(struct msg *msg);
static void decide(struct msg *msg);
static void mark_loop_logs(struct msg *msg);
static void end_survey(struct msg *msg);

/* ---- appends ---- */

static struct watched_disk *disk_of(const struct open_log *o)
{
    return &o->store->flood_watch->v[o->stored->dir];
}

static void ask_for_survey(struct watched_disk *d)
{
    if (!atomic_load(&d->is_busy) && !atomic_exchange(&d->is_busy, true))
        loop_post(d->watch->loop, &d->wake, begin_survey);
}

void open_log_count_append(struct open_log *o, size_t bytes, bool is_copy)
{
    struct watched_disk *d = disk_of(o);

    if (is_copy)
        atomic_fetch_add(&d->copied, (int64_t)bytes);
    else
        o->growth.produced += (int64_t)bytes;
    if (atomic_fetch_add(&d->appended, (int64_t)bytes) + (int64_t)bytes >= atomic_load(&d->survey_at))
        ask_for_survey(d);
}

/* This is Boyer and Moore's majority vote: if one user writes most of the bytes, that user remains. */
void open_log_note_writer(struct open_log *o, struct account *user, size_t bytes)
{
    o->writer_lead += user == o->writer ? (int64_t)bytes : -(int64_t)bytes;
    if (o->writer_lead >= 0)
        return;
    account_unref(o->writer);
    o->writer = account_ref(user);
    o->writer_lead = -o->writer_lead;
}

bool open_log_lacks_space(const struct open_log *o)
{
    const struct watched_disk *d = disk_of(o);

    return o->stored->floods && atomic_load(&d->appended) > atomic_load(&d->last_space_at);
}

/* ---- 1. in the pool: the free space ---- */

static void on_survey_due(struct timer *t)
{
    ask_for_survey(container_of(t, struct watched_disk, timer));
}

static void begin_survey(struct msg *msg)
{
    struct watched_disk *d = container_of(msg, struct watched_disk, wake);

    timer_stop(&d->timer);
    pool_call(d->watch->loop, &d->queue, &d->job, read_space, on_space_read);
}

/* Updates d->sample, apart from its time. If the free space is unknown, only the appends count. */
static void take_sample(struct watched_disk *d)
{
    int64_t bytes_free, total;
    const enum err err = usable_space(d->watch->node, d->path, &bytes_free, &total);
    const int64_t appended = atomic_load(&d->appended);

    if (!err)
        d->sample = (struct disk_sample){.room = bytes_free - LOG_KEEP_FREE_BYTES, .total = total};
    else
        d->sample.room -= appended - d->sample.appended;
    d->sample.appended = appended;
    d->sample.copied = atomic_load(&d->copied);
    d->sample.held = 0; /* the serving loops add to it */
}

/* A failure only costs a part of the last space after a restart, so it is ignored. */
static void save_file(struct watched_disk *d)
{
    const struct node *node = d->watch->node;
    char *path = path_join(node->heap, d->path, DISK_GROWTH_FILE);

    if (d->file.len > 0)
        (void)whole_file_replace(node->io, d->path, DISK_GROWTH_FILE, bytes_slice(&d->file));
    else
        (void)path_remove(node->io, path);
    heap_free(node->heap, path);
    d->must_save = false;
}

static void read_space(struct pool_job *job)
{
    struct watched_disk *d = container_of(job, struct watched_disk, job);

    if (d->must_save)
        save_file(d);
    take_sample(d);
}

/* ---- 2. on each serving loop: the logs' growth ---- */

/* Sends the survey to its next serving loop, where `visit` runs. After the last of these loops, `then` runs
 * on the control loop. */
static void visit_next_loop(struct watched_disk *d, msg_fn visit, msg_fn then)
{
    const struct serving_loops *serving = d->watch->node->serving;

    if (d->next_loop < serving->n) {
        loop_post(serving->v[d->next_loop++]->loop, &d->wake, visit);
        return;
    }
    d->next_loop = 0;
    loop_post(d->watch->loop, &d->wake, then);
}

static struct store *visited_store(const struct watched_disk *d)
{
    return d->watch->node->serving->v[d->next_loop - 1]->store;
}

static void on_space_read(struct msg *call)
{
    struct watched_disk *d = container_of(call, struct watched_disk, job.call);

    d->sample.ms = loop_now(d->watch->loop) / NS_PER_MS;
    visit_next_loop(d, add_loop_growth, decide);
}

/* Returns NULL if the survey has found no writer of the topic. */
static struct flood_writer *find_writer(const struct watched_disk *d, const struct topic_growth *t)
{
    each (writer, d->writers)
        if (writer->topic == t)
            return writer;
    return NULL;
}

/* Makes the log's main writer that of its topic, unless another log's writer has a larger lead. */
static void offer_writer(struct watched_disk *d, const struct topic_growth *t, const struct open_log *o)
{
    struct flood_writer *best = find_writer(d, t) ?: vector_add(d->watch->node->heap, &d->writers);

    if (best->user && best->lead >= o->writer_lead)
        return;
    account_unref(best->user);
    *best = (struct flood_writer){.topic = t, .user = account_ref(o->writer), .lead = o->writer_lead};
}

static void add_partition_growth(struct watched_disk *d, const struct stored_partition *s, int64_t period)
{
    struct open_log *o = s->open;
    struct topic_growth *t = map_get(&d->growth.topics, s->topic);
    int64_t grown = 0;

    if (o && !log_growth_is_idle(&o->growth)) { /* most logs are idle, and needn't be looked at */
        const struct log_sample now = {.size = log_size(o->log),
                                       .space = log_disk_space(o->log),
                                       .segment_bytes = log_settings(o->log)->segment_bytes,
                                       .period = period,
                                       .is_refused = t && t->is_refused};

        grown = log_growth_take(&o->growth, now);
        d->sample.held += o->growth.held;
    }
    if (!t && grown > 0)
        t = disk_growth_topic(&d->growth, s->topic);
    if (t) {
        t->new_bytes += grown;
        t->size += o ? log_size(o->log) : disk_growth_window(d->sample.total);
        t->is_present = true;
    }
    if (!o || !o->writer)
        return;
    if (t && t->floods)
        offer_writer(d, t, o);
    o->writer_lead /= 2; /* so that a new writer soon replaces one who has written much in the past */
}

static void add_loop_growth(struct msg *msg)
{
    struct watched_disk *d = container_of(msg, struct watched_disk, wake);
    const struct store *st = visited_store(d);
    const int64_t period =
        log_growth_period(d->sample.ms, config_int(st->owner->config, C_log_retention_check_interval_ms));

    if (d->next_loop == 1) /* the first serving loop looks after the kept logs */
        kept_logs_note_growth(st->kept, (int)(d - d->watch->v));
    d->may_refuse = config_bool(st->owner->config, C_log_flood_protection_enable);
    map_each (const struct stored_partition, s, &st->partitions)
        if (s->dir == d - d->watch->v)
            add_partition_growth(d, s, period);
    visit_next_loop(d, add_loop_growth, decide);
}

/* ---- 3. on the control loop: the decision ---- */

static void report_flooders(struct watched_disk *d)
{
    struct node *node = d->watch->node;
    struct flood_report report = {.dir = d->path};

    static_assert(sizeof(report.floods.v->user) == CLIENT_NAME_MAX);
    map_each (const struct topic_growth, t, &d->growth.topics) {
        const bool still_floods = t->floods && d->sample.ms - t->grew_ms < STILL_GROWS_MS && t->grew_ms > 0;

        if (!t->is_refused && !still_floods)
            continue;
        const struct flood_writer *writer = find_writer(d, t);
        struct flood *f = vector_add(node->heap, &report.floods);

        *f = (struct flood){.dir = d->path,
                            .bytes_per_s = t->bytes_per_s,
                            .seconds_left = disk_growth_seconds_left(&d->growth),
                            .is_refused = t->is_refused};
        (void)slice_copy_to(f->topic, slice_head(SLICE(t->name), sizeof(f->topic) - 1));
        if (writer)
            (void)client_name_text(f->user, account_user(writer->user));
    }
    if (report.floods.n > 0 || d->has_reported)
        report_floods(node, report);
    d->has_reported = report.floods.n > 0;
    each (writer, d->writers)
        account_unref(writer->user);
    vector_drop(node->heap, &d->writers);
}

static void log_refusals(struct watched_disk *d)
{
    const struct node *node = d->watch->node;
    struct bytes names;

    bytes_init(&names, node->heap);
    map_each (const struct topic_growth, t, &d->growth.topics)
        if (t->is_refused)
            bytes_printf(&names, "%s%s", names.len > 0 ? ", " : "", t->name);

    const bool has_changed = !slice_eq(bytes_slice(&names), bytes_slice(&d->refused));

    if (has_changed && names.len > 0)
        TRACE(node->io, topics_refused, d->path, STR(bytes_slice(&names)));
    else if (has_changed)
        TRACE(node->io, topics_accepted, d->path);
    bytes_drop(&d->refused);
    d->refused = names;
}

/* If the file must change, another survey follows at once, and writes the file. */
static void update_file(struct watched_disk *d)
{
    struct bytes file;

    bytes_init(&file, d->watch->node->heap);
    disk_growth_save(&d->growth, &file);
    d->must_save = !slice_eq(bytes_slice(&file), bytes_slice(&d->file));
    bytes_drop(&d->file);
    d->file = file;
}

static void decide(struct msg *msg)
{
    struct watched_disk *d = container_of(msg, struct watched_disk, wake);
    const struct disk_sample *now = &d->sample;
    const bool has_appends = now->appended > d->growth.last.appended;
    bool has_flooders = false;

    disk_growth_judge(&d->growth, *now, d->may_refuse);
    report_flooders(d);
    log_refusals(d);
    update_file(d);
    map_each (const struct topic_growth, t, &d->growth.topics)
        has_flooders |= t->floods;
    atomic_store(&d->last_space_at, now->appended + disk_room_above_last_space(now));
    d->is_idle = !has_appends && !d->has_reported;
    atomic_store(&d->survey_at,
                 now->appended + 1 + (d->is_idle ? 0 : disk_growth_window(now->total) / SURVEYS_PER_WINDOW));

    const bool must_mark = has_flooders || d->had_flooders;

    d->had_flooders = has_flooders;
    if (must_mark)
        visit_next_loop(d, mark_loop_logs, end_survey);
    else
        end_survey(msg);
}

/* ---- 4. on each serving loop: the marks ---- */

static void mark_logs(const struct watched_disk *d, const struct store *st)
{
    map_each (struct stored_partition, s, &st->partitions) {
        if (s->dir != d - d->watch->v)
            continue;
        const struct topic_growth *t = map_get(&d->growth.topics, s->topic);
        const bool was_marked = s->floods;

        s->floods = t && t->floods && d->may_refuse;
        if ((was_marked || s->floods) && s->open && s->open->user)
            st->ops->space_changed(s->open->user);
    }
}

static void mark_loop_logs(struct msg *msg)
{
    struct watched_disk *d = container_of(msg, struct watched_disk, wake);

    mark_logs(d, visited_store(d));
    visit_next_loop(d, mark_loop_logs, end_survey);
}

static void end_survey(struct msg *msg)
{
    struct watched_disk *d = container_of(msg, struct watched_disk, wake);
    struct flood_watch *w = d->watch;

    if (w->stopped) {
        if (--w->n_awaited == 0)
            loop_return(w->stopped);
        return;
    }
    atomic_store(&d->is_busy, false);
    if (!d->is_idle)
        timer_set(w->loop, &d->timer, loop_now(w->loop) + SURVEY_MS * NS_PER_MS);
    /* The appends that have asked for a survey meanwhile have found the directory busy. */
    if (d->must_save || atomic_load(&d->appended) >= atomic_load(&d->survey_at))
        ask_for_survey(d);
}

/* ---- start and stop ---- */

static void load_file(struct watched_disk *d)
{
    const struct node *node = d->watch->node;
    char *path = path_join(node->heap, d->path, DISK_GROWTH_FILE);

    if (whole_file_read(node->io, path, FILE_BYTES_MAX, &d->file) == E_OK)
        disk_growth_load(&d->growth, bytes_slice(&d->file));
    heap_free(node->heap, path);
    d->last_space_at = disk_room_above_last_space(&d->sample);
    d->may_refuse = d->had_flooders = d->growth.topics.count > 0;
}

struct flood_watch *flood_watch_new(struct node *node, struct loop *control, const struct log_dirs *dirs)
{
    struct flood_watch *w = heap_alloc(node->heap, sizeof(*w) + (size_t)dirs->n * sizeof(*w->v));
    uint64_t seed;

    *w = (struct flood_watch){.node = node, .loop = control, .n = dirs->n};
    io_random(node->io, &seed, sizeof(seed));
    for (int i = 0; i < dirs->n; i++) {
        struct watched_disk *d = &w->v[i];

        *d = (struct watched_disk){.watch = w, .is_busy = true, .timer.fire = on_survey_due};
        list_init(&d->timer.link);
        bytes_init(&d->refused, node->heap);
        bytes_init(&d->file, node->heap);
        pool_queue_init(&d->queue, node->pool, 1);
        if (!dirs->dirs[i].offline) {
            d->path = dirs->dirs[i].path;
            take_sample(d);
        }
        d->sample.ms = loop_now(control) / NS_PER_MS;
        disk_growth_init(&d->growth, node->heap, seed, d->sample);
        if (d->path)
            load_file(d);
    }
    return w;
}

void flood_watch_mark_found(struct flood_watch *w, struct store *st)
{
    each (d, *w)
        if (d->had_flooders)
            mark_logs(d, st);
}

void flood_watch_start(struct flood_watch *w)
{
    if (w->stopped)
        return;
    w->is_started = true;
    each (d, *w)
        if (d->path)
            begin_survey(&d->wake);
}

void flood_watch_stop(struct flood_watch *w, struct msg *call)
{
    w->stopped = call;
    each (d, *w) {
        const bool was_busy = atomic_exchange(&d->is_busy, true);

        timer_stop(&d->timer);
        w->n_awaited += was_busy && w->is_started && d->path;
    }
    if (w->n_awaited == 0)
        loop_return(call);
}

void flood_watch_drop(struct flood_watch *w)
{
    each (d, *w) {
        disk_growth_drop(&d->growth);
        bytes_drop(&d->refused);
        bytes_drop(&d->file);
    }
    heap_free(w->node->heap, w);
}
