/* A cluster of the scenario `bucket`, with its clients, its judge and its faults. A seed has the original one, and perhaps a restored one. */
#pragma once
#include "clients.h"
#include "judge.h"
#include "tests/sim/node/faults.h"

enum { LONG_RETENTION_MS = 3600000 /* no point expires */ };

/* What a bad day adds to the usual faults. Half of the seeds draw some. */
enum hardship {
    LOSES_OBJECTS = 1 << 0, /* or archives them */
    DELAYS_OBJECTS = 1 << 1,
    FILLS_UP = 1 << 2,
    BROKERS_CHANGE = 1 << 3, /* their settings */
    TOPICS_CHANGE = 1 << 4,
    MACHINE_LEAVES = 1 << 5,
    ID_IS_REUSED = 1 << 6, /* by the cluster that is restored into */
    HARDSHIPS = 7
};

/* What status.c has seen. */
struct bucket_status {
    bool must_end;
    int64_t calm_ns;              /* all messages since then have been quick */
    const char *warning;          /* NULL: status is OK */
    int64_t asked_ns, doubted_ns; /* the last time, and the last time with a warning */
    /* The moments at which status has vouched for a point. */
    int64_t vouched_began_ns; /* of the last such point */
    int n_moments;
    struct judged_point point; /* of a random moment */
    struct folder_copy folder;
    bool follows_harm;
};

struct bucket_world {
    /* Set these, and the plan in `clients`, before bucket_world_begin(). */
    struct sim *s;
    struct bucket_history *history;
    struct s3_server *server;
    int n;
    bool is_restored, has_new_id, backs_up, damages;
    unsigned hardships;
    int64_t retention_ms; /* of points */
    struct bucket_clients clients;

    struct weir_node *nodes[VIEW_NODES_MAX + 1];
    struct bad_disks *disks; /* NULL in a restored cluster */
    struct bucket_judge judge;
    struct bucket_status status;
    int64_t interval_ms; /* of points */
    int weak_node;       /* only this one loses power, or has bad disks; 0: any, with log.durable */
    uint32_t held_down;  /* the other nodes are started again when they end */
    int absent_node;     /* it never returns; 0: none */
    struct lasting_fault lasting;
    int64_t hidden_until_ns; /* some object */
    int64_t calm_ns;         /* since then, nothing has disturbed the cluster */
};

/* ---- world.c ---- */

void bucket_world_begin(struct bucket_world *w);
void bucket_world_end(struct bucket_world *w); /* all its machines are gone at once */
int bucket_world_below(const struct bucket_world *w, int64_t n);
void bucket_world_run(struct bucket_world *w, int ms);
/* Runs until find() returns NULL. If that takes too long, its text is that of the failure. */
void bucket_world_await(struct bucket_world *w, const char *(*find)(struct bucket_world *w));
const struct known_log *bucket_world_find_abandoned(const struct bucket_world *w); /* NULL: none */
void bucket_world_await_clients(struct bucket_world *w);                           /* until all have ended */
/* Until all that is garbage now is gone, and there is a new point. That is complete unless a log is abandoned. */
void bucket_world_await_sweep(struct bucket_world *w);
const char *bucket_world_find_unswept(struct bucket_world *w); /* what that waits for, as of calm_ns */

/* ---- status.c ---- */

/* Nothing is removed while a point can't be read. This does what such a warning advises, unless the judge finds that point whole. */
void bucket_delete_unreadable_point(struct bucket_world *w, const char *warning);
void client_give_up_old_points(struct bucket_client *c); /* does so for the points of an old lineage */
/* Forces the elections that wait for the machine that has left. All logs are durable then, so no record may be lost. While a
 * partition has no leader, it also gives up an unreadable point: that may be the last complete one, which never expires. */
void client_do_without_machine(struct bucket_client *c);

/* ---- faults.c ---- */

void bucket_faults_draw(struct bucket_world *w); /* how the bucket behaves from now on */
void bucket_faults_run_round(struct bucket_world *w);
void bucket_faults_force_unclean_election(struct bucket_world *w);
void bucket_faults_let_cleaner_overtake(struct bucket_world *w);
void bucket_faults_harm_objects(struct bucket_world *w);
void bucket_faults_restart_without_bucket(struct bucket_world *w);
void bucket_faults_take_machine_away(struct bucket_world *w);
void bucket_faults_end(struct bucket_world *w);

/* ---- settings.c; the node must be down ---- */

void bucket_settings_draw_defaults(struct bucket_world *w, int node);
void bucket_settings_forget_bucket(struct bucket_world *w, int node);
void bucket_settings_recall_bucket(struct bucket_world *w, int node);

/* ---- restores.c; each restores a random point, and judges the result ---- */

void bucket_restore_vouched_point(const struct bucket_world *ended);
void bucket_restore_cluster(const struct bucket_world *ended);
void bucket_restore_topic(struct bucket_world *w); /* deletes it first; no point may expire */
