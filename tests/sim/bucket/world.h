/* A cluster of the scenario `bucket`, with its clients, its judge and its faults. A seed has the original one, and perhaps a restored one. */
#pragma once
#include "clients.h"
#include "judge.h"
#include "tests/sim/node/faults.h"

struct bucket_world {
    /* Set these, and the plan in `clients`, before bucket_world_begin(). */
    struct sim *s;
    struct bucket_history *history;
    struct s3_server *server;
    int n;
    bool is_restored, backs_up, damages;
    int64_t retention_ms; /* of points */
    struct bucket_clients clients;

    struct weir_node *nodes[VIEW_NODES_MAX + 1];
    struct bad_disks *disks; /* NULL in a restored cluster */
    struct bucket_judge judge;
    int weak_node;      /* only this one loses power, or has bad disks; 0: any, with log.durable */
    uint32_t held_down; /* the other nodes are started again when they end */
    struct lasting_fault lasting;
    int64_t calm_ns; /* since then, nothing has disturbed the cluster */
};

/* ---- world.c ---- */

void bucket_world_begin(struct bucket_world *w);
void bucket_world_end(struct bucket_world *w); /* all its machines are gone at once */
int bucket_world_below(const struct bucket_world *w, int64_t n);
void bucket_world_run(struct bucket_world *w, int ms);
/* Runs until find() returns NULL. If that takes too long, its text is that of the failure. */
void bucket_world_await(struct bucket_world *w, const char *(*find)(struct bucket_world *w));
void bucket_world_await_clients(struct bucket_world *w); /* until all have ended */
/* Until all that is garbage now is gone, and there is a new point. */
void bucket_world_await_sweep(struct bucket_world *w);

/* ---- faults.c ---- */

void bucket_faults_draw(struct bucket_world *w); /* how the bucket behaves from now on */
void bucket_faults_run_round(struct bucket_world *w);
void bucket_faults_force_unclean_election(struct bucket_world *w);
void bucket_faults_let_cleaner_overtake(struct bucket_world *w);
void bucket_faults_end(struct bucket_world *w);

/* ---- restores.c; each restores a random point, and judges the result ---- */

void bucket_restore_cluster(const struct bucket_world *ended);
void bucket_restore_topic(struct bucket_world *w); /* deletes it first; no point may expire */
