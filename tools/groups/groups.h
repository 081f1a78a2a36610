/* What `groups` and `consumer-groups` share: steps that list groups, find their coordinators, and ask for members
 * and committed offsets. A command's list of steps begins with STEPS_LIST, STEPS_LOCATE or STEPS_DESCRIBE. Its
 * t->state is a struct groups.
 * Memory: from t->arena. */
#pragma once
#include "tools/client/positions.h"

struct group_member {
    struct slice id, instance, client, host; /* instance: null where it is no static member */
    int32_t epoch;                           /* -1: the classic protocol has none */
    int8_t upgraded; /* 1: uses the new protocol; 0: the classic one; -1: the whole group is classic */
    struct positions assigned, target; /* sorted */
};

struct group {
    struct slice id;
    const struct FindCoordinatorResponse_Coordinator *coordinator;
    bool exists;
    struct slice state, assignor;
    int32_t epoch, target_epoch; /* -1: the classic protocol has none */
    struct group_member *members;
    int n_members;
    struct positions committed; /* sorted */
};

struct coordinator {
    int32_t node;
    struct slice *ids; /* of its groups */
    int32_t n;
    struct client_call *members, *classic, *offsets, *deleted;
};

typedef struct ListGroupsResponse_ListedGroup listed_group;

struct groups {
    /* the arguments */
    const struct flag_value *names; /* n is 0: all groups */
    struct slice *states, *types;   /* to list; n is 0: all */
    int32_t n_states, n_types;
    /* what the brokers list, sorted by name */
    struct client_call *metadata;
    struct client_call **lists;
    int n_lists;
    listed_group *listed;
    int n_listed;
    /* the groups, sorted by name, and their coordinators */
    struct group *v;
    int n;
    struct client_call *located;
    struct coordinator *coordinators;
    int n_coordinators;
    /* used by one action each */
    struct client_call *topics;
    struct positions_asked ends;
    struct offset_deletion *deletion; /* cmd_consumer_groups.c */
    struct reset *reset;              /* cmd_groups_reset.c */
    struct watch *watch;              /* NULL: one answer is enough */
};

/* Asks all brokers for their groups, unless groups were named. The next step calls groups_listed() to read the answers; if
 * that is false, the step returns. */
#define STEPS_LIST groups_find, groups_list_ask
void groups_find(struct tool *t);
void groups_list_ask(struct tool *t);
bool groups_listed(struct tool *t);
/* True also for a group that only commits offsets; false for one of Connect, for example. */
bool is_consumers_group(const listed_group *l);

/* Finds the coordinators of the named groups, or of all. The next step calls groups_located(), which fills g->v and
 * g->coordinators; if that is false, the step returns. */
#define STEPS_LOCATE STEPS_LIST, groups_locate
void groups_locate(struct tool *t);
bool groups_located(struct tool *t);

/* Fills g->v with members and committed offsets as well. */
#define STEPS_DESCRIBE STEPS_LOCATE, groups_ask, groups_read
void groups_ask(struct tool *t);
void groups_read(struct tool *t);

struct group *group_named(const struct groups *g, struct slice id);
/* True if the coordinator moves or loads: the steps start again after a moment, and this one returns. */
bool coordinator_retry(struct tool *t, int16_t code);

/* Actions of consumer-groups. */
void consumer_groups_list(struct tool *t);     /* cmd_groups.c */
void consumer_groups_describe(struct tool *t); /* cmd_groups_describe.c */
void consumer_groups_reset(struct tool *t);    /* cmd_groups_reset.c */
