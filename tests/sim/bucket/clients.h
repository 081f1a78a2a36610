/* The clients of the scenario `bucket`, as sequential code (clients/caller.h). They tell history.h what they do and see. */
#pragma once
#include "config/config.h"
#include "history.h"

enum { CLIENTS_NODE = 20, CLIENT_TIMEOUT_MS = 2000, BATCH_MAX = 4 /* records */ };
#define TOPIC_BIT(topic) (UINT32_C(1) << (topic))

struct bucket_clients {
    struct bucket_history *history;
    const struct bad_disks *disks; /* may be NULL */
    int nodes;
    /* What the seed has drawn. */
    uint32_t topics;
    bool tiers, moves_replicas, draws_settings;
    int pause_ms, local_bytes, large_batches;
    int64_t expired_until_ns; /* until then, TRIMMED gets records that retention deletes */

    bool have_begun, must_end;
    struct io *io;
    struct loop *loop;
    VECTOR(struct bucket_client *) all;
};

struct bucket_client {
    struct caller caller;
    struct bucket_clients *all;
    struct bucket_history *history;
    const char *name; /* NULL: it has ended */
    void (*run)(struct bucket_client *c);
    void *arg;
    int16_t last_error;
};

/* ---- clients.c ---- */

void bucket_clients_boot(struct bucket_clients *all); /* starts their machine */
void bucket_clients_drop(struct bucket_clients *all);
void bucket_client_start(struct bucket_clients *all, const char *name, void (*run)(struct bucket_client *c),
                         void *arg);
const struct bucket_client *bucket_clients_find_running(const struct bucket_clients *all); /* NULL: none */

int client_below(struct bucket_client *c, int64_t n);
void client_sleep(struct bucket_client *c, int up_to_ms);

/* Where a request for a partition goes. */
struct target {
    struct uuid id;
    int node;      /* 0: there is no leader */
    int32_t epoch; /* -1: any */
};
struct target client_target(const struct known_log *log); /* by the committed metadata */
/* Like caller_request(), but node 0 never responds. */
const void *client_request(struct bucket_client *c, int node, int version, const void *in);
const void *client_ask_any(struct bucket_client *c, int version, const void *in);

/* ---- writers.c ---- */

void client_write_batches(struct bucket_client *c); /* arg: the topic's entry in history.current */
void client_write_transactions(struct bucket_client *c);
/* Writes transactions that also need a marker in LONE. If that is abandoned, the client never ends. */
void client_involve_lone_topic(struct bucket_client *c);
void client_copy(struct bucket_client *c);
/* Writes a batch as a new producer, and returns its offset. The history doesn't learn of it. */
int64_t client_write_probe(struct bucket_client *c, const struct known_log *log);

/* ---- readers.c ---- */

/* Fetches once from r->next on. Returns the high watermark, or -1 after an error. */
int64_t client_fetch(struct bucket_client *c, struct target to, struct reading *r, bool read_committed);
void client_read_at_random(struct bucket_client *c);
/* Adds the partition that now has the name of `log` to the cut. It waits while a transaction is open. */
void client_read_whole(struct bucket_client *c, struct known_log *log, struct cut *cut, bool is_restored);

/* ---- admin.c ---- */

/* Creates the topics, starts all other clients, and then changes the topics until the end. */
void client_administer(struct bucket_client *c);
void client_allow_tiering(struct bucket_client *c);
void client_delete_topic(struct bucket_client *c, const struct known_log *log);
/* Asks once, and returns true if the change is acknowledged. An entry without a value removes its setting. */
bool client_alter_topic(struct bucket_client *c, int topic, const struct config_entry *entries, int n);

/* ---- settings.c ---- */

void client_draw_setting(struct bucket_client *c, int topic); /* one that lets the writers go on */
void client_bar_writers(struct bucket_client *c);             /* draws the other settings, for all topics */
void client_admit_writers(struct bucket_client *c, int topic);

/* ---- status.c ---- */

void client_watch_status(struct bucket_client *c); /* arg: its bucket_world */
