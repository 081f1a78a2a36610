/* The implementation of sql/common/cluster.h, the SQL engine's interface to a Kafka cluster, on
 * librdkafka. */
#pragma once
#include "base/system/system.h"
#include "sql/common/cluster.h"
#include "tools/console/program/console.h"

/* Like console_conf_begin(), with SQL's defaults for the settings that a user may change. */
bool sql_conf_begin(struct console *console);
/* Creates the SQL engine's handle of the cluster. Call it after console_conf_end(), in place of
 * console_create_client(). The function doesn't connect: the first call that needs a broker connects, and
 * fails with a retriable error if no broker responds. Returns NULL after console_fail(). */
struct sql_cluster *sql_cluster_open(struct console *console);
/* Closes the handle that sql_cluster_open() has returned. Close the handle's readers and writers first. `c`
 * may be NULL. */
void sql_cluster_close(struct sql_cluster *c);

/* ---- for the files that implement readers and writers ---- */

struct sql_cluster {
    struct console *console; /* the console's librdkafka client sends the metadata and admin requests */
    rd_kafka_conf_t *conf;
    struct sql_idle_writers *idle_writers; /* shared with all handles from sql_cluster_fork() */
    /* The brokers' addresses in the latest metadata, separated by commas, and ending with a NUL. */
    struct bytes brokers;
    /* Counts failed requests for topic ids, so that the next request goes to another broker. */
    uint32_t id_failures;
    int64_t timeout_us; /* how long a statement waits for an unavailable broker */
    /* Librdkafka signals this when a reader's queue is no longer empty. */
    struct system_wakeup arrivals;
    /* The handle is from sql_cluster_fork(): it shares `conf` and the console's client and heap, and changes
     * nothing in the console. */
    bool is_fork;
    atomic_bool is_interrupted;
    rd_kafka_t *group_client;         /* NULL until it is first needed */
    struct sql_schema_cache *schemas; /* NULL until a schema is first cached */
    /* The user whose quotas are charged for this handle's requests (sql_cluster_work_for()), as a name and as
     * an HTTP header. NULL if the server itself is charged. */
    char *payer, *payer_header;
    /* How long each user is throttled by its quota; shared with all handles from sql_cluster_fork(). */
    struct sql_waits *waits;
};
void sql_cluster_drop_schemas(struct sql_cluster *c);

/* Returns a copy of the user's settings, for a client that prints nothing and creates no topic. */
rd_kafka_conf_t *sql_cluster_copy_conf(struct sql_cluster *c);
/* Like sql_cluster_copy_conf(), for a client whose requests are charged to the user of
 * sql_cluster_work_for(). */
rd_kafka_conf_t *sql_cluster_copy_payers_conf(struct sql_cluster *c);
struct sql_waits *sql_waits_new(struct heap *heap, uint64_t seed);
void sql_waits_drop(struct sql_waits *all);
/* Notes that the user `payer` must write nothing for `wait_ms`. Any thread may call this function. */
void sql_waits_add(struct sql_waits *all, const char *payer, int wait_ms);
/* Sets one of librdkafka's own settings to a value that is known to be valid. */
void sql_conf_set(rd_kafka_conf_t *conf, const char *name, const char *value);
/* Fills `e` with the formatted text, a colon, and the meaning of `err`. The error is retriable if `err` says
 * that the cluster is unavailable. */
bool sql_fail_kafka(struct sql_error *e, rd_kafka_resp_err_t err, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Fills `e` with a message made of "can't", `action`, `name` and the reason. The error is retriable unless
 * `err` is known to be permanent. `text` is the broker's error message, or NULL. */
bool sql_fail_request(struct sql_cluster *c, struct sql_error *e, const char *action, const char *name,
                      rd_kafka_resp_err_t err, const char *text);
/* Returns the timeout for the next attempt of a request that began at `began_us`. */
int sql_attempt_ms(int64_t began_us);
/* Decides whether to repeat a request that first began at `began_us`, and has just failed with `e`. Waits for
 * the back-off, and returns true if the error is retriable and the timeout isn't over. May replace `e`, for
 * example after an interruption. */
bool sql_should_retry(struct sql_cluster *c, int64_t began_us, struct sql_error *e);
struct sql_idle_writers *sql_idle_writers_new(struct heap *heap);
void sql_idle_writers_drop(struct sql_idle_writers *idle);
/* Asks one of `c->brokers` for the number of the topic's partitions, once, through weir's own client. Returns
 * false if that gives no clear answer. */
bool sql_own_client_count_partitions(struct sql_cluster *c, const char *topic, int32_t *partitions);
void sql_close_group_client(struct sql_cluster *c);
bool sql_is_denial(rd_kafka_resp_err_t err);
/* Returns true if the error says that a partition or a topic is unknown. */
bool sql_is_unknown_partition(rd_kafka_resp_err_t err);
