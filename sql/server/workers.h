/* Engines block, so each request that needs one becomes a job on a thread of its own. A worker keeps its engine and its connections for
 * later jobs.
 *
 *   the loop:   sql_workers_admit() ─► a turn ─► the body ─► sql_workers_serve()     sends a piece         sends the rest
 *   a worker:                                                  └─► the handler ─► sql_job_flush() ─► … ─► returns
 *
 * Memory: a job has one piece of its response. While the client doesn't read, the handler waits.
 * Always: 1. users take turns (net/http/queue.h), and a short request waits only for other short ones. A request is long from the moment
 *            at which it scans a topic, has SQL_SHORT_BYTES to send, has computed for SQL_SHORT_MS, or after that time begins a further
 *            statement or waits for its body. It then gives its turn back, and waits for one in a second queue. An endless request has a
 *            place of a third kind, until its client has the whole response
 *         2. a query is interrupted when its client leaves or hasn't read for a minute, or its caller may no longer read a topic
 *         3. a request that isn't endless is interrupted after `request_seconds`
 *         4. the caller pays for what its job has the brokers do (sql_cluster_work_for()) */
#pragma once
#include "net/http/server.h"
#include "sql/engine.h"
#include "sql/server/rights.h"

enum { SQL_TURNS = 64, SQL_WAITING_MAX = 256 }; /* of each queue */
enum { SQL_ENDLESS_MAX = 64, SQL_SHORT_BYTES = 1 << 20, SQL_SHORT_MS = 1000 };

/* What all handlers share. Any thread may use its parts. */
struct sql_shared {
    struct heap *heap;
    struct sql_cluster *cluster; /* only to fork it */
    struct sql_options engine;
    struct sql_rights *rights;
    struct sql_commands *commands;
    bool has_logins;
    int64_t request_seconds; /* 0: no limit */
};

/* ---- on a worker ---- */

struct sql_job {
    const struct sql_shared *shared;
    struct sql_cluster *cluster;
    struct sql_engine *engine; /* it has no settings yet, and checks the caller's rights */
    struct arena arena;        /* until the handler returns; its heap counts for the limit on memory */
    const char *id, *principal;
    struct slice body;
    const char *accept;
    /* The response. After a flush, its status is 200 and its type is fixed. */
    int status;
    const char *type;
    struct bytes out;
    bool has_flushed;
};

/* The `data` of a route. */
struct sql_handler {
    void (*run)(struct sql_job *job);
    bool ends_with_client; /* else only a flush notices that the client has gone, so short work is finished */
};

/* Sends and empties `out`, unless the request is short. Call it several times a second, for rules 1 and 2. */
void sql_job_flush(struct sql_job *job);
/* The client hasn't read the last piece yet, so sql_job_flush() would wait before it sends another one. */
bool sql_job_is_client_behind(const struct sql_job *job);
/* Call it before a statement runs. A push query or PRINT fails here if too many are running, and so may a long script. */
bool sql_job_allow_statement(struct sql_job *job, const struct sql_statement *statement, struct sql_error *e);
bool sql_job_has_right(struct sql_job *job, enum sql_right right, const char *topic, struct sql_error *e);
/* For a route with HTTP_STREAMED: appends what has arrived of the body, and waits up to SQL_BODY_WAIT_MS if that is nothing. With
 * `has_output` it waits only while the client is behind. False: the body has ended. */
enum { SQL_BODY_WAIT_MS = 200 };
bool sql_job_take_body(struct sql_job *job, struct bytes *to, bool has_output);
/* From now on the rest of the body is dropped as it arrives, so that a client that reads only after it has sent all gets that far. */
void sql_job_drop_body(struct sql_job *job);
/* Takes a place among the push queries, unless the job has one, and sends the head of the response. */
bool sql_job_begin_endless_response(struct sql_job *job, struct sql_error *e);
/* Interrupts that job; false: the caller has none such. */
bool sql_job_close_query(struct sql_job *job, const char *id);
/* Replaces an interruption by its reason, such as that the caller has lost a right. */
void sql_job_explain_error(struct sql_job *job, struct sql_error *e);

/* ---- on the server's loop ---- */

struct sql_workers;
/* On any thread. */
struct sql_workers *sql_workers_new(struct io *io, struct loop *loop, const struct sql_shared *shared);
/* Interrupts all jobs; close the connections as well. */
void sql_workers_stop(struct sql_workers *all, struct msg *call);
void sql_workers_drop(struct sql_workers *all); /* on any thread, after the last request */

void sql_workers_admit(struct sql_workers *all, struct http_request *r, const char *principal);
void sql_workers_serve(struct http_request *r);
