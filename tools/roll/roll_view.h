/* Asks the brokers for what a rolling restart needs to know about the cluster.
 * Loop: the main thread. Memory: a view is valid until the next one. */
#pragma once
#include "tools/client/asker.h"
#include "tools/roll/roll.h"

struct roll_eyes {
    struct asker *q;
    struct arena arena; /* of the latest view */
    int32_t at;         /* the broker to ask; -1: any of the bootstrap servers */
    struct roll_node known[ROLL_NODES_MAX];
    int n_known;
    struct roll_view view;
    const char *why; /* why the last request failed, as a clause */
};

void roll_eyes_init(struct roll_eyes *e, struct tool *t, struct asker *q);
void roll_eyes_drop(struct roll_eyes *e);
/* Updates e->view. false: the broker didn't answer; the next call asks another one. */
bool roll_look(struct roll_eyes *e, struct tool *t);
