/* Runs the SQL server's HTTP requests on worker threads. A SQL engine blocks, so each request that needs an
 * engine becomes a *job* on a thread of its own. A worker keeps its engine and its Kafka connections for
 * later jobs. A *turn* is the permission to be one of the few requests that run at a time.
 *
 *   the loop:  sql_workers_admit() ─► a turn ─► the body ─► sql_workers_serve()
 *   a worker:  the handler ─► sql_job_flush() ─► … ─► returns
 *   the loop:                 sends a piece           sends the rest
 *
 * Memory: a job holds only one piece of its response at a time. While the client doesn't read, the handler
 *         waits.
 * Always: 1. Users take turns (net/http/queue.h), and a short request waits only for other short requests. A
 *            request becomes *long* when it scans a topic, has SQL_SHORT_BYTES to send, or has computed for
 *            SQL_SHORT_MS. It also becomes long if, after SQL_SHORT_MS, it begins a further statement or
 *            waits for its body. A long request gives its turn back, and waits for a turn in a second queue.
 *            An *endless* request, such as a push query, holds one of SQL_ENDLESS_MAX places instead, until
 *            its client has the whole response.
 *         2. A query is interrupted when its client disconnects or hasn't read for a minute, or when its
 *            caller may no longer read a topic.
 *         3. A request that isn't endless is interrupted after `request_seconds`.
 *         4. The work that a job causes on the brokers is charged to the job's caller
 *            (sql_cluster_work_for()). */
#pragma once
#include "net/http/server.h"
#include "sql/engine.h"
#include "sql/server/rights.h"

/* How many requests may run, and how many may wait, in each of the two queues (short and long requests). */
enum { SQL_TURNS = 64, SQL_WAITING_MAX = 256 };
enum { SQL_ENDLESS_MAX = 64, SQL_SHORT_BYTES = 1 << 20, SQL_SHORT_MS = 1000 };

/* What all request handlers share. Any thread may use the objects that these fields point to. */
struct sql_shared {
    struct heap *heap;
    struct sql_cluster *cluster; /* is used only as the argument of sql_cluster_fork() */
    struct sql_options engine;
    struct sql_rights *rights;
    struct sql_commands *commands;
    struct client_log *refusals; /* limits the lines about refusals; only the server's loop may use it */
    bool has_logins;
    /* The time limit for a request, except one that never ends by itself, such as a push query; 0 for no
     * limit. */
    int64_t request_seconds;
};

/* ---- on a worker ---- */

struct sql_job {
    const struct sql_shared *shared;
    struct sql_cluster *cluster;
    /* The engine that runs the request's statements. It begins each request without settings, and checks the
     * permissions of the user who sent the request. */
    struct sql_engine *engine;
    /* Memory that lasts until the request's handler returns. The arena's heap counts towards the limit on
     * memory. */
    struct arena arena;
    const char *id, *principal;
    struct slice body;
    const char *accept;
    /* The HTTP response: its status, its content type, and the bytes that aren't sent yet. Once
     * sql_job_flush() has sent something, the status is 200, and the type can't change. */
    int status;
    const char *type;
    struct bytes out;
    bool has_flushed;
};

/* A request handler. The `data` of an HTTP route points to one. */
struct sql_handler {
    void (*run)(struct sql_job *job);
    /* Interrupt the handler as soon as its client disconnects. If false, only sql_job_flush() notices a
     * disconnection, so a short request runs to its end. */
    bool ends_with_client;
};

/* Sends job->out to the HTTP client, and empties it. Nothing is sent yet while the request counts as short,
 * which it does until it is too large or too slow (rule 1 at the top of this file). A handler must call this
 * function several times a second. The function also moves a request that is no longer short to the queue for
 * long requests, and interrupts a request whose client or permission is gone. */
void sql_job_flush(struct sql_job *job);
/* Returns true if the client hasn't read the last piece of the response yet, so that sql_job_flush() would
 * wait. */
bool sql_job_is_client_behind(const struct sql_job *job);
/* Checks that the server has the capacity for the job's next statement; call it before each statement runs.
 * Fails for a push query or PRINT if too many of those are running. A request that has already run for
 * SQL_SHORT_MS moves to the queue for long requests, which may fail too. */
bool sql_job_allow_statement(struct sql_job *job, const struct sql_statement *statement, struct sql_error *e);
bool sql_job_has_right(struct sql_job *job, enum sql_right right, const char *topic, struct sql_error *e);
/* Writes to the audit log (audit.h) that the request has failed for lack of a right. */
void sql_job_audit_denial(struct sql_job *job, const char *reason);
/* For a route with HTTP_STREAMED, sql_job_take_body() appends to `to` what has arrived of the request's body.
 * If nothing has arrived, it waits for up to this time. With `has_output`, it waits only while the client is
 * behind in reading the response. It returns false when the body has ended. */
enum { SQL_BODY_WAIT_MS = 200 };
bool sql_job_take_body(struct sql_job *job, struct bytes *to, bool has_output);
/* From now on, the rest of the request's body is discarded as it arrives. So a client that reads the response
 * only after sending its whole body isn't blocked. */
void sql_job_drop_body(struct sql_job *job);
/* Begins a response that never ends by itself, by sending its HTTP headers. Counts the request towards the
 * limit on push queries, unless it counts already, and fails if that limit is reached. */
bool sql_job_begin_endless_response(struct sql_job *job, struct sql_error *e);
/* Interrupts the query with this id. Returns false if the job's caller has no such query. */
bool sql_job_close_query(struct sql_job *job, const char *id);
/* If `e` is an interruption, replaces it by the reason for the interruption, such as that the caller has lost
 * a permission. */
void sql_job_explain_error(struct sql_job *job, struct sql_error *e);

/* ---- on the server's loop ---- */

struct sql_workers;
/* Creates the pool of worker threads for the HTTP server on `loop`. Any thread may call this function. */
struct sql_workers *sql_workers_new(struct io *io, struct loop *loop, const struct sql_shared *shared);
/* Interrupts all running requests. The message `call` is returned to its sender when the last worker thread
 * has ended. The caller must also close the HTTP connections. */
void sql_workers_stop(struct sql_workers *all, struct msg *call);
/* Frees `all`, on any thread. Call it after the last request has ended. */
void sql_workers_drop(struct sql_workers *all);

void sql_workers_admit(struct sql_workers *all, struct http_request *r, const char *principal);
void sql_workers_serve(struct http_request *r);
