#include "broker/services/group/group_internal.h"
#include "broker/services/group/streams/streams_topology.h"
#include <stdlib.h>

/* Assigns the tasks of a streams group. It places the active tasks and then the standby tasks, both in two
 * steps:
 *  1. A member that has a task's state claims the task, and gets it unless that exceeds the member's fair
 *     share.
 *  2. Each remaining task goes to the member with the fewest tasks, among the processes that have no copy of
 *     it.
 * A struct deadlines serves as the priority queue, with a load in place of the time. */

enum {
    DISK_CLAIMS_MAX = 4 * TOPOLOGY_TASKS_MAX, /* each member may report every task */
    KEY_BITS = 21,                            /* for each of the three parts of a queue's key */
    LOAD_SCALE = 32,                          /* an average load is compared in such fractions of a task */
};

/* One instance of the application. Its members share a state directory, so it may have only one copy of a
 * task. A "load" is a number of tasks, active or standby. */
struct process {
    struct deadline place;  /* in sticky.queue */
    struct deadlines queue; /* struct worker.place */
    int32_t workers, load;
};

/* A member of the group, while the assignor runs. */
struct worker {
    struct deadline place; /* in process.queue */
    struct sticky_member *member;
    struct process *process;
    int32_t load;
};

struct task {
    int32_t subtopology, partition;
    int32_t copies, wanted;  /* how many copies are placed so far, and how many are needed */
    struct worker **holders; /* the first has the active copy */
};

/* Says that a member already has a task's state, and so could run the task without restoring all of it. */
struct claim {
    enum { WAS_ACTIVE, WAS_STANDBY, HAS_FILES } rank; /* the strongest claim first */
    int64_t offset;                                   /* with HAS_FILES, how recent the files are */
    struct task *task;
    struct worker *worker;
};

struct sticky {
    struct arena *arena;
    const struct topology *topology;
    VECTOR(struct task) tasks;
    int32_t *first_task; /* of each subtopology */
    struct worker *workers;
    struct process *processes;
    int32_t workers_n, processes_n;
    struct deadlines queue; /* struct process.place */
    VECTOR(struct claim) claims;
};

/* ---- Loads ---- */

static struct worker *least_loaded_worker(const struct process *p)
{
    return container_of(deadlines_first(&p->queue), struct worker, place);
}

/* Packs three numbers into one key, which sorts by `load`, then by `process_load`, then by `index`. */
static int64_t queue_key(int64_t load, int64_t process_load, int64_t index)
{
    return (((load << KEY_BITS) + process_load) << KEY_BITS) + index;
}

/* Places a process in the queue by the load of its least loaded member, and then by its members' average
 * load. */
static void queue_process(struct sticky *s, struct process *p)
{
    deadline_set(&s->queue, &p->place,
                 queue_key(least_loaded_worker(p)->load, (int64_t)p->load * LOAD_SCALE / p->workers,
                           p - s->processes));
}

static void queue_worker(struct sticky *s, struct worker *w)
{
    deadline_set(&w->process->queue, &w->place, queue_key(w->load, 0, w - s->workers));
    queue_process(s, w->process);
}

static void give_task(struct sticky *s, struct task *task, struct worker *w)
{
    task->holders[task->copies++] = w;
    w->load++;
    w->process->load++;
    queue_worker(s, w);
}

/* ---- Preparation ---- */

static int worker_order(const void *a, const void *b)
{
    const struct sticky_member *x = ((const struct worker *)a)->member;
    const struct sticky_member *y = ((const struct worker *)b)->member;
    int c = slice_cmp(x->process_id, y->process_id);

    return c ? c : (x > y) - (x < y);
}

/* Makes a worker for each member, and a process for each distinct process id. */
static void add_workers(struct sticky *s, struct sticky_member *members, int32_t n)
{
    s->workers = arena_array(s->arena, s->workers[0], n);
    s->processes = arena_array(s->arena, s->processes[0], n);
    s->workers_n = n;
    for (int32_t i = 0; i < n; i++)
        s->workers[i].member = &members[i];
    qsort(s->workers, (size_t)n, sizeof(s->workers[0]), worker_order);
    for (int32_t i = 0; i < n; i++) {
        struct worker *w = &s->workers[i];

        if (i == 0 || !slice_eq(w->member->process_id, w[-1].member->process_id))
            deadlines_init(&s->processes[s->processes_n++].queue, s->arena->heap);
        w->process = &s->processes[s->processes_n - 1];
        w->process->workers++;
        queue_worker(s, w);
    }
}

static void add_tasks(struct sticky *s, int32_t standbys)
{
    s->first_task = arena_array(s->arena, s->first_task[0], s->topology->subtopologies_n);
    for (int32_t i = 0; i < s->topology->subtopologies_n; i++) {
        s->first_task[i] = s->tasks.n;
        for (int32_t j = 0; j < s->topology->subtopologies[i].tasks; j++)
            *vector_add(s->arena, &s->tasks) =
                (struct task){.subtopology = i,
                              .partition = j,
                              .holders = arena_array(s->arena, struct worker *, 1 + standbys)};
    }
}

/* Adds a claim, unless the subtopology has no such task, as when the member's report is outdated. */
static void add_claim(struct sticky *s, int32_t subtopology, int32_t partition, struct claim claim)
{
    if (partition < 0 || partition >= s->topology->subtopologies[subtopology].tasks)
        return;
    claim.task = &s->tasks.v[s->first_task[subtopology] + partition];
    *vector_add(s->arena, &s->claims) = claim;
}

/* Orders the claims in which grant_claims() considers them, the strongest first. Partitions are compared
 * before subtopologies, so a member that must give up tasks loses some of each subtopology. */
static int claim_order(const void *a, const void *b)
{
    const struct claim *x = a;
    const struct claim *y = b;

    if (x->rank != y->rank)
        return x->rank < y->rank ? -1 : 1;
    if (x->task->partition != y->task->partition)
        return x->task->partition - y->task->partition;
    if (x->task != y->task)
        return x->task->subtopology - y->task->subtopology;
    if (x->offset != y->offset)
        return x->offset > y->offset ? -1 : 1;
    return (int)(x->worker - y->worker);
}

static void add_claims(struct sticky *s)
{
    int32_t disk_claims = 0;

    for (struct worker *w = s->workers; w < s->workers + s->workers_n; w++) {
        each (had, w->member->before) {
            add_claim(s, task_subtopology(had), had->partition,
                      (struct claim){.rank = task_role(had) == TASK_ACTIVE ? WAS_ACTIVE : WAS_STANDBY,
                                     .worker = w});
        }
        for (int32_t i = 0; i < w->member->on_disk.n && disk_claims < DISK_CLAIMS_MAX; i++, disk_claims++) {
            const struct task_offset *has = &w->member->on_disk.v[i];
            add_claim(s, has->subtopology, has->partition,
                      (struct claim){.rank = HAS_FILES, .offset = has->offset, .worker = w});
        }
    }
    if (s->claims.n > 0)
        qsort(s->claims.v, (size_t)s->claims.n, sizeof(s->claims.v[0]), claim_order);
}

/* ---- Placement ---- */

static bool process_has_copy(const struct process *p, const struct task *task)
{
    for (int32_t i = 0; i < task->copies; i++)
        if (task->holders[i]->process == p)
            return true;
    return false;
}

/* Gives tasks to the members that claim them, as far as the balance allows. Each member may have `share` of
 * all copies, and `spare` members may have one more: with 7 copies and 3 members, each gets 2, and one gets a
 * third. */
static void grant_claims(struct sticky *s, int64_t copies)
{
    const int64_t share = copies / s->workers_n;
    int64_t spare = copies % s->workers_n;

    for (int32_t i = 0; i < s->workers_n; i++)
        spare -= s->workers[i].load > share;
    each (claim, s->claims) {
        struct task *task = claim->task;
        struct worker *w = claim->worker;
        const int64_t load_max = spare > 0 ? share + 1 : share;

        if (task->copies < task->wanted && w->load < load_max && !process_has_copy(w->process, task)) {
            give_task(s, task, w);
            spare -= w->load > share;
        }
    }
}

/* Gives a copy of the task to the least loaded member. The processes that already have a copy leave the queue
 * for that moment. */
static void give_to_least_loaded(struct sticky *s, struct task *task)
{
    for (int32_t i = 0; i < task->copies; i++)
        deadline_set(&s->queue, &task->holders[i]->process->place, NEVER);
    give_task(s, task, least_loaded_worker(container_of(deadlines_first(&s->queue), struct process, place)));
    for (int32_t i = 0; i < task->copies; i++)
        queue_process(s, task->holders[i]->process);
}

/* Places copies until each task has an active one and, if it has state, so many standbys. */
static void place_copies(struct sticky *s, int32_t standbys)
{
    int64_t copies = 0;

    each (task, s->tasks) {
        task->wanted = 1 + (s->topology->subtopologies[task->subtopology].changelogs.n > 0 ? standbys : 0);
        copies += task->wanted;
    }
    grant_claims(s, copies);
    each (task, s->tasks)
        while (task->copies < task->wanted)
            give_to_least_loaded(s, task);
}

static void write_results(struct sticky *s)
{
    for (struct worker *w = s->workers; w < s->workers + s->workers_n; w++)
        w->member->after = assignment_alloc(s->arena, w->load);
    each (task, s->tasks) {
        for (int32_t j = 0; j < task->copies; j++) {
            struct assignment *to = &task->holders[j]->member->after;
            to->v[to->n++] = task_of(j == 0 ? TASK_ACTIVE : TASK_STANDBY, task->subtopology, task->partition);
        }
    }
    for (struct worker *w = s->workers; w < s->workers + s->workers_n; w++)
        w->member->after = assignment_normalize(w->member->after);
}

void assign_sticky(const struct topology *t, int32_t standbys, struct sticky_member *members, int32_t n,
                   struct arena *a)
{
    struct sticky s = {.arena = a, .topology = t};

    deadlines_init(&s.queue, a->heap);
    add_workers(&s, members, n);
    standbys = min(standbys, s.processes_n - 1); /* each copy needs a process of its own */
    add_tasks(&s, standbys);
    add_claims(&s);
    place_copies(&s, 0); /* the active tasks first, so that they are balanced by themselves */
    place_copies(&s, standbys);
    write_results(&s);
    for (int32_t i = 0; i < s.processes_n; i++)
        deadlines_drop(&s.processes[i].queue);
    deadlines_drop(&s.queue);
}
