/* A worker and the loop never use a job's response at the same time: the worker posts a message, and sleeps
 * until the loop wakes it. So nothing here needs a lock. */
#include "sql/server/workers.h"
#include "base/call.h"
#include "base/check.h"
#include "base/system/threads.h"
#include "base/text/ip.h"
#include "net/http/queue.h"
#include "sql/common/disk.h"
#include <inttypes.h>
#include <pthread.h>
#include <time.h>

enum {
    /* There are more workers than turns: an interrupted job outlasts its turn a little, and a long job has a
     * worker while it waits. */
    WORKERS_MAX = 3 * SQL_TURNS + SQL_WAITING_MAX + SQL_ENDLESS_MAX,
    IDLE_MAX = 16,
    STALL_MS = 60000,         /* A client that reads nothing for so long is disconnected. */
    BUSY_BYTES_MAX = 1 << 30, /* the memory of all running jobs together */
    LIMITS_CHECK_MS = 20,
};

struct sql_workers {
    struct io *io;
    struct loop *loop;
    const struct sql_shared *shared;
    struct http_queue turns, long_turns;
    struct list idle; /* workers; the most recently used is first, because its catalog is fresh */
    struct list busy;
    struct list endless; /* the jobs with JOB_ENDLESS */
    int n_workers, n_idle;
    struct timer limits_check; /* runs while any worker is busy */
    struct msg *stopped;       /* the message of sql_workers_stop(); NULL until then */
};

struct worker {
    struct sql_workers *all;
    struct list link;
    pthread_t thread;
    struct system_semaphore wake;
    struct msg msg;
    struct heap *heap; /* of its engine and its handler */
    struct sql_cluster *cluster;
    struct job *job; /* A worker that is woken without a job ends its thread. */
};

/* One HTTP request that needs a worker. A job is freed when both its request and its handler have ended. */
struct job {
    struct sql_job public;
    struct sql_workers *all;
    const struct sql_handler *handler;
    struct worker *worker;        /* NULL while the handler doesn't run */
    struct http_request *request; /* NULL once the request has ended */
    atomic_bool has_lost_client, is_client_behind, is_too_large, has_timed_out;
    /* The loop changes these fields. */
    struct http_turn *turn; /* NULL while the job holds no turn */
    struct http_turn long_turn;
    struct list of_endless;
    enum {
        JOB_SHORT,
        JOB_WAITING,
        JOB_REFUSED,
        JOB_LONG,
        JOB_ENDLESS
    } kind;         /* changes only while the worker sleeps */
    bool has_piece; /* public.out has bytes that the HTTP server hasn't taken yet. */
    int64_t began_at;
    struct http_body body;
    struct timer stall, body_wait;
    bool waits_for_body, has_whole_body;
    /* The worker changes these fields. */
    struct sql_caller caller;
    char host[IP_TEXT_MAX];
    VECTOR(const char *) read_topics; /* Each flush checks that the caller may still read these. */
    struct sql_error reason;          /* why the worker has interrupted itself */
    int64_t first_step_ms, began_computing_ms;
    struct bytes *body_to;   /* the loop appends to it while the worker waits for the body */
    bool has_output;         /* as given to sql_job_take_body() */
    const char *id_to_close; /* the loop clears it if there is such a job */
};

/* ---- the end of a job, on the loop ---- */

static void wake_worker(struct worker *w)
{
    system_semaphore_post(&w->wake);
}

static void give_turn_back(struct job *j)
{
    if (j->turn)
        http_turn_end(j->turn);
    j->turn = NULL;
}

static void free_job(struct job *j)
{
    list_remove(&j->of_endless);
    bytes_drop(&j->public.out);
    arena_drop(&j->public.arena);
    heap_free(j->public.shared->heap, j);
}

static void refuse_long_turn(struct http_turn *turn)
{
    struct job *j = container_of(turn, struct job, long_turn);

    ASSERT(j->kind == JOB_WAITING);
    j->kind = JOB_REFUSED;
    wake_worker(j->worker);
}

/* Tells the running handler that its client has left, and ends the job's wait for a long turn. */
static void on_client_gone(struct http_request *r)
{
    struct job *j = r->state;

    j->has_lost_client = true;
    if (j->handler->ends_with_client)
        sql_cluster_set_interrupted(j->worker->cluster, true);
    if (j->kind == JOB_WAITING) {
        http_turn_cancel(&j->long_turn);
        refuse_long_turn(&j->long_turn);
    }
}

/* Frees the job if its handler isn't running. Otherwise on_job_done() does that, and a worker that waits for
 * its piece to be sent is woken. */
static void on_request_ended(struct http_request *r)
{
    struct job *j = r->state;

    give_turn_back(j);
    timer_stop(&j->stall);
    j->request = NULL;
    if (!j->worker) {
        free_job(j);
        return;
    }
    on_client_gone(r);
    if (j->has_piece)
        wake_worker(j->worker);
}

/* ---- the response, on the loop ---- */

static void on_stall(struct timer *timer)
{
    struct job *j = container_of(timer, struct job, stall);

    if (http_waits_for_client(j->request))
        http_abort(j->request);
}

static void restart_stall_timer(struct job *j)
{
    timer_set(j->all->loop, &j->stall, loop_now(j->all->loop) + STALL_MS * NS_PER_MS);
}

static void end_body_wait(struct timer *timer)
{
    struct job *j = container_of(timer, struct job, body_wait);

    timer_stop(timer);
    j->waits_for_body = false;
    wake_worker(j->worker);
}

/* Gives the HTTP server the job's next piece of the response, if there is one, and wakes the worker that
 * waits for that. The HTTP server calls this when it has sent the previous piece. Returns false after the
 * last piece. */
static bool take_piece(struct http_body *body, struct bytes *to)
{
    struct job *j = container_of(body, struct job, body);

    j->is_client_behind = j->has_piece && j->public.out.len > 0;
    if (j->waits_for_body && j->has_output)
        end_body_wait(&j->body_wait);
    if (!j->has_piece)
        return true;
    bytes_add(to, j->public.out.p, j->public.out.len);
    j->has_piece = false;
    if (j->worker)
        wake_worker(j->worker);
    return j->worker != NULL;
}

static void on_body_ended(struct http_body *body)
{
    (void)body; /* on_request_ended() follows */
}

static void send_piece(struct job *j)
{
    j->has_piece = true;
    restart_stall_timer(j);
    if (j->public.has_flushed)
        http_resume(j->request);
    else
        http_respond_in_pieces(j->request, j->public.type, &j->body);
}

/* ---- memory and time, on the loop ---- */

/* Returns the memory of a busy worker. A job that is already being ended for its size counts as 0, so that no
 * further job is ended for the same bytes. */
static size_t count_job_bytes(struct list *link)
{
    const struct worker *w = container_of(link, struct worker, link);

    return w->job->is_too_large ? 0 : heap_used(w->heap);
}

static void check_time(struct worker *w)
{
    const int64_t seconds = w->all->shared->request_seconds;
    struct job *j = w->job;

    if (seconds <= 0 || j->kind == JOB_ENDLESS || j->has_timed_out ||
        (loop_now(w->all->loop) - j->began_at) / NS_PER_MS / 1000 < seconds)
        return;
    j->has_timed_out = true;
    sql_cluster_set_interrupted(w->cluster, true);
}

/* Interrupts the jobs that have run for too long. Also limits the memory: each statement is bounded, but many
 * large ones together are too much, and then the jobs at or above the mean are ended. */
static void on_limits_check(struct timer *timer)
{
    struct sql_workers *all = container_of(timer, struct sql_workers, limits_check);
    size_t total = 0;
    size_t n = 0;

    list_each (it, &all->busy) {
        total += count_job_bytes(it);
        n++;
    }
    list_each (it, &all->busy) {
        struct worker *w = container_of(it, struct worker, link);

        check_time(w);
        if (total <= BUSY_BYTES_MAX || count_job_bytes(it) < total / n)
            continue;
        w->job->is_too_large = true;
        sql_cluster_set_interrupted(w->cluster, true);
        if (w->job->request)
            on_stall(&w->job->stall);
    }
    if (n > 0)
        timer_set(all->loop, timer, loop_now(all->loop) + LIMITS_CHECK_MS * NS_PER_MS);
}

/* ---- messages of a worker, on the loop ---- */

static void on_flush(struct msg *msg)
{
    struct worker *w = container_of(msg, struct worker, msg);

    if (w->job->request)
        send_piece(w->job);
    else
        wake_worker(w);
}

/* Returns the name under which the job queues for turns. Without logins all callers are anonymous, so their
 * addresses tell them apart. */
static struct slice user_of_turns(const struct job *j)
{
    return SLICE(j->all->shared->has_logins ? j->public.principal : j->host);
}

static void begin_long_turn(struct http_turn *turn)
{
    struct job *j = container_of(turn, struct job, long_turn);

    ASSERT(j->kind == JOB_WAITING && !j->turn);
    j->kind = JOB_LONG;
    j->turn = turn;
    wake_worker(j->worker);
}

/* Moves a job that is no longer short to the queue for long turns. Its worker sleeps until that turn begins
 * or is refused. */
static void on_long(struct msg *msg)
{
    struct job *j = container_of(msg, struct worker, msg)->job;

    ASSERT(j->kind == JOB_SHORT);
    j->kind = JOB_WAITING;
    j->long_turn =
        (struct http_turn){.request = j->request, .begin = begin_long_turn, .refuse = refuse_long_turn};
    give_turn_back(j);
    if (j->has_lost_client)
        refuse_long_turn(&j->long_turn);
    else
        http_queue_add(&j->all->long_turns, user_of_turns(j), &j->long_turn);
}

/* Gives the job one of the places for endless requests, if it may have one. As with turns, a user gets a
 * place only while the free places are more than three times the user's own. A job keeps its place until it
 * is freed: a response that nobody reads outlasts its handler, and the HTTP server can't take that request's
 * connection for another client. */
static void on_endless(struct msg *msg)
{
    struct worker *w = container_of(msg, struct worker, msg);
    int n_free = SQL_ENDLESS_MAX;
    int n_own = 0;

    list_each (it, &w->all->endless) {
        const struct job *other = container_of(it, struct job, of_endless);

        n_free--;
        n_own += strcmp(other->public.principal, w->job->public.principal) == 0;
    }
    if (n_free > (w->all->shared->has_logins ? 3 * n_own : 0)) {
        w->job->kind = JOB_ENDLESS;
        list_add(&w->all->endless, &w->job->of_endless);
        give_turn_back(w->job);
    }
    wake_worker(w);
}

/* Passes the bytes of the body that have arrived to the waiting worker. Wakes the worker if there are any, if
 * the body has ended, or if the worker has output that the client can take now. */
static void take_body(struct http_request *r)
{
    struct job *j = r->state;

    if (!j->waits_for_body)
        return;
    const size_t len = j->body_to->len;

    j->has_whole_body = !http_take_body(r, j->body_to, take_body);
    if (j->body_to->len > len && j->is_client_behind)
        restart_stall_timer(j); /* The client isn't stuck: it may read only after it has sent all. */
    if (j->has_whole_body || j->body_to->len > len || (j->has_output && !j->is_client_behind))
        end_body_wait(&j->body_wait);
}

static void drop_body(struct http_request *r)
{
    struct bytes dropped = {.heap = r->arena.heap};

    (void)http_take_body(r, &dropped, drop_body);
    bytes_drop(&dropped);
}

static void on_body_unwanted(struct msg *msg)
{
    struct worker *w = container_of(msg, struct worker, msg);

    if (w->job->request)
        drop_body(w->job->request);
    wake_worker(w);
}

static void on_body_wanted(struct msg *msg)
{
    struct job *j = container_of(msg, struct worker, msg)->job;

    j->waits_for_body = true;
    timer_set(j->all->loop, &j->body_wait, loop_now(j->all->loop) + SQL_BODY_WAIT_MS * NS_PER_MS);
    if (j->request)
        take_body(j->request);
}

/* Interrupts the running job with the id `id_to_close`, if it belongs to the same user. */
static void on_close_query(struct msg *msg)
{
    struct worker *w = container_of(msg, struct worker, msg);

    list_each (it, &w->all->busy) {
        const struct worker *other = container_of(it, struct worker, link);

        if (strcmp(other->job->public.id, w->job->id_to_close) == 0 &&
            strcmp(other->job->public.principal, w->job->public.principal) == 0) {
            sql_cluster_set_interrupted(other->cluster, true);
            w->job->id_to_close = NULL;
            break;
        }
    }
    wake_worker(w);
}

/* Sends the rest of the response after the handler has returned. The worker becomes idle, or is woken without
 * a job, which ends it. */
static void on_job_done(struct msg *msg)
{
    struct worker *w = container_of(msg, struct worker, msg);
    struct job *j = w->job;

    w->job = NULL;
    j->worker = NULL;
    list_remove(&w->link);
    if (w->all->stopped || w->all->n_idle == IDLE_MAX) {
        wake_worker(w);
    } else {
        list_add_first(&w->all->idle, &w->link);
        w->all->n_idle++;
    }
    if (!j->request)
        free_job(j);
    else if (j->public.has_flushed)
        send_piece(j);
    else
        http_respond(j->request, j->public.status, j->public.type, bytes_slice(&j->public.out));
}

static void on_thread_ended(struct msg *msg)
{
    struct worker *w = container_of(msg, struct worker, msg);
    struct sql_workers *all = w->all;

    ASSERT(pthread_join(w->thread, NULL) == 0);
    system_semaphore_drop(&w->wake);
    heap_drop(w->heap);
    heap_free(all->shared->heap, w);
    if (--all->n_workers == 0 && all->stopped)
        loop_return(all->stopped);
}

/* ---- a worker ---- */

static void wait_for_loop(struct worker *w)
{
    system_semaphore_wait(&w->wake);
}

/* Runs `run` on the server's loop, and sleeps until the loop wakes this worker. */
static void call_loop(struct worker *w, msg_fn run)
{
    loop_post(w->all->loop, &w->msg, run);
    wait_for_loop(w);
}

bool sql_job_has_right(struct sql_job *job, enum sql_right right, const char *topic, struct sql_error *e)
{
    const struct sql_identity who = {job->principal, container_of(job, struct job, public)->host};

    return sql_rights_check(job->shared->rights, who, right, topic, sql_cluster_monotonic_ms(job->cluster),
                            e);
}

/* The engine's callback for checking a right. It also notes the topics that the statement reads. */
static bool check_caller(struct sql_caller *caller, enum sql_right right, const char *topic,
                         struct sql_error *e)
{
    struct job *j = container_of(caller, struct job, caller);
    struct arena *a = &j->public.arena;

    if (!sql_job_has_right(&j->public, right, topic, e))
        return false;
    if (right == SQL_RIGHT_READ)
        *vector_add(a, &j->read_topics) = arena_str(a, SLICE(topic));
    return true;
}

/* Waits for a long turn, unless the job has one or is endless. */
static bool become_long(struct job *j, struct sql_error *e)
{
    if (j->kind == JOB_SHORT)
        call_loop(j->worker, on_long);
    if (j->kind != JOB_REFUSED)
        return true;
    sql_fail(e, "too many scans and other long requests are running on this server; try again");
    e->retriable = true;
    return false;
}

static bool before_scan(void *worker, struct sql_error *e)
{
    return become_long(((struct worker *)worker)->job, e);
}

/* Returns this thread's CPU time. Unlike the elapsed time, it doesn't grow on a busy machine, or while a
 * query waits for the copy of a table. */
static int64_t computed_ms(void)
{
    struct timespec spent;

    ASSERT(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &spent) == 0);
    return spent.tv_sec * INT64_C(1000) + spent.tv_nsec / NS_PER_MS;
}

static bool become_endless(struct job *j, struct sql_error *e)
{
    if (j->kind != JOB_ENDLESS)
        call_loop(j->worker, on_endless);
    return j->kind == JOB_ENDLESS ||
           sql_fail(e, "too many push queries and streams of inserts are running on this "
                       "server; end one, and try again");
}

static void send_output(struct job *j)
{
    call_loop(j->worker, on_flush);
    j->public.out.len = 0;
    j->public.has_flushed = true;
}

void sql_job_flush(struct sql_job *job)
{
    struct job *j = container_of(job, struct job, public);

    if (j->kind == JOB_SHORT &&
        (job->out.len >= SQL_SHORT_BYTES || computed_ms() - j->began_computing_ms >= SQL_SHORT_MS) &&
        !become_long(j, &j->reason))
        sql_cluster_set_interrupted(job->cluster, true);
    if (job->out.len > 0 && j->kind >= JOB_LONG)
        send_output(j);
    if (j->has_lost_client)
        sql_cluster_set_interrupted(job->cluster, true);
    each_value (read_topic, j->read_topics)
        if (!sql_job_has_right(job, SQL_RIGHT_READ, read_topic, &j->reason))
            sql_cluster_set_interrupted(job->cluster, true);
}

bool sql_job_is_client_behind(const struct sql_job *job)
{
    return container_of(job, struct job, public)->is_client_behind;
}

/* Returns true if the request has run for SQL_SHORT_MS. Call it before each step of a request: a statement,
 * or a wait for the body. The time counts from the first step, so the first step is never late. */
static bool is_past_short_time(struct job *j)
{
    const int64_t now_ms = sql_cluster_monotonic_ms(j->public.cluster);

    if (j->first_step_ms == 0)
        j->first_step_ms = now_ms;
    return now_ms - j->first_step_ms >= SQL_SHORT_MS;
}

bool sql_job_allow_statement(struct sql_job *job, const struct sql_statement *s, struct sql_error *e)
{
    struct job *j = container_of(job, struct job, public);
    const bool is_endless =
        s->kind == SQL_STATEMENT_PRINT || (s->kind == SQL_STATEMENT_QUERY && s->query->emit != SQL_EMIT_NONE);

    j->read_topics.n = 0;
    if (is_endless)
        return become_endless(j, e);
    return !is_past_short_time(j) || become_long(j, e);
}

bool sql_job_take_body(struct sql_job *job, struct bytes *to, bool has_output)
{
    struct job *j = container_of(job, struct job, public);

    if (is_past_short_time(j) && !become_long(j, &j->reason))
        sql_cluster_set_interrupted(job->cluster, true);
    j->body_to = to;
    j->has_output = has_output;
    call_loop(j->worker, on_body_wanted);
    return !j->has_whole_body;
}

void sql_job_drop_body(struct sql_job *job)
{
    call_loop(container_of(job, struct job, public)->worker, on_body_unwanted);
}

bool sql_job_begin_endless_response(struct sql_job *job, struct sql_error *e)
{
    struct job *j = container_of(job, struct job, public);

    if (!become_endless(j, e))
        return false;
    if (!job->has_flushed)
        send_output(j);
    return true;
}

bool sql_job_close_query(struct sql_job *job, const char *id)
{
    struct job *j = container_of(job, struct job, public);

    j->id_to_close = id;
    call_loop(j->worker, on_close_query);
    return !j->id_to_close;
}

void sql_job_explain_error(struct sql_job *job, struct sql_error *e)
{
    const struct job *j = container_of(job, struct job, public);

    if (!sql_disk_check(e)) /* An eviction explains a failed write. */
        return;
    if (e->interrupted && j->reason.message[0])
        *e = j->reason;
    else if (e->interrupted && j->has_timed_out)
        sql_fail(e,
                 "the request has taken more than the %" PRId64
                 " s that the server's --max-request-seconds allows",
                 job->shared->request_seconds);
    else if (e->interrupted && j->is_too_large)
        sql_fail(e, "the server's statements need more than 1 GiB together, and this is one of the largest");
}

/* The handler gets an arena in the worker's heap, so that the memory check sees its trees and plans. */
static void run_handler(struct worker *w)
{
    struct sql_job *job = &w->job->public;
    const struct arena of_request = job->arena;
    struct sql_disk_use disk_use;

    w->job->began_computing_ms = computed_ms();
    arena_init(&job->arena, w->heap, SIZE_MAX);
    sql_disk_begin(&disk_use, job->shared->has_logins ? job->principal : NULL);
    w->job->handler->run(job);
    sql_disk_end(&disk_use);
    arena_drop(&job->arena);
    job->arena = of_request;
}

/* The main function of a worker's thread. It keeps one engine, and runs job after job with it. */
static void *run_worker(void *worker)
{
    struct worker *w = worker;
    const struct sql_shared *shared = w->all->shared;
    struct sql_options options = shared->engine;

    options.before_scan = before_scan;
    options.user = w;
    struct sql_engine *engine = sql_engine_new(w->heap, w->cluster, &options);

    for (wait_for_loop(w); w->job; call_loop(w, on_job_done)) {
        struct sql_caller *caller =
            shared->has_logins || sql_rights_have_acls(shared->rights) ? &w->job->caller : NULL;

        w->job->public.cluster = w->cluster;
        w->job->public.engine = engine;
        sql_engine_reset(engine, caller);
        sql_cluster_work_for(w->cluster,
                             (struct sql_identity){caller ? caller->principal : NULL, w->job->host});
        run_handler(w);
    }
    sql_engine_drop(engine);
    sql_cluster_close_fork(w->cluster);
    loop_post(w->all->loop, &w->msg, on_thread_ended);
    return NULL;
}

/* ---- the start of a job, on the loop ---- */

/* Starts a worker's thread. Returns NULL if the system refuses that. */
static struct worker *start_worker(struct sql_workers *all)
{
    struct worker *w = heap_alloc(all->shared->heap, sizeof(*w));

    *w = (struct worker){
        .all = all, .heap = heap_part(all->shared->heap), .cluster = sql_cluster_fork(all->shared->cluster)};
    system_semaphore_init(&w->wake);
    const int error = system_start_thread(&w->thread, run_worker, w);
    if (error) {
        sql_cluster_close_fork(w->cluster);
        system_semaphore_drop(&w->wake);
        heap_drop(w->heap);
        heap_free(all->shared->heap, w);
        return NULL;
    }
    all->n_workers++;
    return w;
}

static struct worker *take_worker(struct sql_workers *all)
{
    if (all->n_idle == 0) {
        if (all->n_workers >= WORKERS_MAX || all->stopped)
            return NULL;
        return start_worker(all);
    }

    struct worker *w = container_of(all->idle.next, struct worker, link);

    list_remove(&w->link);
    all->n_idle--;
    return w;
}

void sql_workers_serve(struct http_request *r)
{
    struct job *j = r->state;
    struct arena *a = &j->public.arena;
    struct worker *w = j->worker = take_worker(j->all);
    uint64_t random;

    if (!w) {
        http_respond_text(r, 503, "Too many requests are running. Try again.");
        return;
    }
    io_random(j->all->io, &random, sizeof(random));
    j->public.id = arena_printf(a, "transient_%" PRIu64, random);
    j->public.body = arena_copy(a, r->body);
    j->public.accept = arena_str(a, http_header(r, "Accept"));
    j->began_at = loop_now(j->all->loop);
    w->job = j;
    if (list_empty(&j->all->busy))
        timer_set(j->all->loop, &j->all->limits_check, loop_now(j->all->loop) + LIMITS_CHECK_MS * NS_PER_MS);
    list_add(&j->all->busy, &w->link);
    sql_cluster_set_interrupted(w->cluster, false);
    http_watch_client(r, on_client_gone);
    wake_worker(w);
}

static void begin_turn(struct http_turn *turn)
{
    struct job *j = turn->request->state;

    j->turn = turn;
    http_admit(turn->request);
}

void sql_workers_admit(struct sql_workers *all, struct http_request *r, const char *principal)
{
    struct heap *heap = all->shared->heap;
    struct job *j = heap_alloc(heap, sizeof(*j));
    struct http_turn *turn = arena_alloc(&r->arena, sizeof(*turn));

    *j = (struct job){
        .public = {.shared = all->shared, .status = 200, .type = "application/json", .out.heap = heap},
        .all = all,
        .handler = r->route->data,
        .request = r,
        .body = {.more = take_piece, .end = on_body_ended, .is_live = true, .marks_end = true},
        .stall.fire = on_stall,
        .body_wait.fire = end_body_wait};
    list_init(&j->of_endless);
    arena_init(&j->public.arena, heap, SIZE_MAX);
    ip_text(r->peer.ip, j->host);
    j->public.principal = arena_str(&j->public.arena, SLICE(principal));
    j->caller = (struct sql_caller){.principal = j->public.principal, .host = j->host, .check = check_caller};
    r->state = j;
    r->on_end = on_request_ended;
    *turn = (struct http_turn){.request = r, .begin = begin_turn};
    http_queue_add(&all->turns, user_of_turns(j), turn);
}

/* ---- all workers ---- */

struct sql_workers *sql_workers_new(struct io *io, struct loop *loop, const struct sql_shared *shared)
{
    struct sql_workers *all = heap_alloc(shared->heap, sizeof(*all));

    *all =
        (struct sql_workers){.io = io, .loop = loop, .shared = shared, .limits_check.fire = on_limits_check};
    http_queue_init(&all->turns, io, loop, SQL_TURNS, SQL_WAITING_MAX);
    http_queue_init(&all->long_turns, io, loop, SQL_TURNS, SQL_WAITING_MAX);
    all->turns.mixes_clients = !shared->has_logins;
    list_init(&all->idle);
    list_init(&all->busy);
    list_init(&all->endless);
    return all;
}

void sql_workers_stop(struct sql_workers *all, struct msg *call)
{
    all->stopped = call;
    timer_stop(&all->limits_check);
    http_queue_stop(&all->turns);
    http_queue_stop(&all->long_turns);
    list_each (it, &all->busy)
        sql_cluster_set_interrupted(container_of(it, struct worker, link)->cluster, true);
    while (all->n_idle > 0)
        wake_worker(take_worker(all));
    if (all->n_workers == 0)
        loop_return(call);
}

void sql_workers_drop(struct sql_workers *all)
{
    http_queue_drop(&all->turns);
    http_queue_drop(&all->long_turns);
    heap_free(all->shared->heap, all);
}
