/* Assigns queries to members by the rules in assignment.h. The stored form is JSON (version 1):
 *
 *   {"version":1, "members":[id], "queries":[[query, id, home]]} */
#include "sql/service/assignment.h"
#include "base/check.h"
#include "base/text/json_doc.h"
#include "base/text/text.h"
#include <stdlib.h>

enum { VERSION = 1 };

/* A member that may get queries. */
struct seat {
    const struct sql_server *server;
    bool has_joined; /* The member isn't in the last assignment. */
    int load;        /* the number of its queries */
};

struct plan {
    VECTOR(struct seat) seats; /* sorted by id */
    struct sql_placement *placements;
    struct seat **owners; /* for each query; NULL while the query has no member */
    int n;
};

/* Gives the query to `seat`. That server becomes the query's home if the query has no home yet, or is being
 * taken away from its home. */
static void place_query(struct plan *p, int query, struct seat *seat)
{
    struct sql_placement *placement = &p->placements[query];
    struct seat *old = p->owners[query];

    if (!placement->home || (old && strcmp(placement->home, old->server->name) == 0))
        placement->home = seat->server->name;
    if (old)
        old->load--;
    seat->load++;
    p->owners[query] = seat;
    placement->member = seat->server->id;
}

/* ---- the sticky rule ---- */

static bool is_named(const struct seat *s, const char *name)
{
    return name && strcmp(s->server->name, name) == 0;
}

/* Leaves each query with its last member if that member is still there (invariant 1), and carries over the
 * homes. */
static void keep_places(struct plan *p, struct heap *heap, const struct sql_assignment *last)
{
    struct map by_query;

    map_init(&by_query, heap, 0);
    each (placement, last->placements)
        map_put(&by_query, SLICE(placement->query), placement);
    for (int i = 0; i < p->n; i++) {
        const struct sql_placement *old = map_get(&by_query, SLICE(p->placements[i].query));

        p->placements[i].home = old ? old->home : NULL;
        if (!old)
            continue;
        each (s, p->seats)
            if (strcmp(s->server->id, old->member) == 0)
                place_query(p, i, s);
    }
    map_drop(&by_query);
}

/* Gives each query without a member to the member with the fewest queries; in a tie, the query's home wins
 * (invariant 2). With `only_at_home`, places only the queries whose home has just joined, at that home. */
static void place_others(struct plan *p, bool only_at_home)
{
    for (int i = 0; i < p->n; i++) {
        const char *home = p->placements[i].home;
        struct seat *best = NULL;

        if (p->owners[i])
            continue;
        each (s, p->seats) {
            if (only_at_home && !(s->has_joined && is_named(s, home)))
                continue;
            if (!best || s->load < best->load || (s->load == best->load && is_named(s, home)))
                best = s;
        }
        if (best)
            place_query(p, i, best);
    }
}

/* Returns the name of `taker` if an older member has the same name, and otherwise NULL. A killed server stays
 * in the group for some seconds beside its next process. That process then takes queries only from its
 * predecessor, and disturbs no other server. */
static const char *find_shared_name(const struct plan *p, const struct seat *taker)
{
    each (s, p->seats)
        if (!s->has_joined && is_named(s, taker->server->name))
            return s->server->name;
    return NULL;
}

/* Moves one query to the new member `taker`, from a member that has at least two more (invariant 3). Returns
 * false if there is no such query. */
static bool take_query(struct plan *p, struct seat *taker)
{
    const char *shared_name = find_shared_name(p, taker);
    int best = -1;
    int best_rank = 0;

    for (int i = 0; i < p->n; i++) {
        const struct seat *giver = p->owners[i];
        const char *home = p->placements[i].home;
        /* The busiest member gives first. Among its queries, one whose home is the taker is best, and one
         * that is at its home is worst. */
        const int preference = is_named(taker, home) ? 2 : !is_named(giver, home);
        const int rank = 3 * giver->load + preference;

        if (giver->load > taker->load + 1 && (!shared_name || is_named(giver, shared_name)) &&
            rank >= best_rank) {
            best = i;
            best_rank = rank;
        }
    }
    if (best >= 0)
        place_query(p, best, taker);
    return best >= 0;
}

static void assign_sticky(struct plan *p, struct heap *heap, const struct sql_assignment *last)
{
    keep_places(p, heap, last);
    place_others(p, true);
    place_others(p, false);
    for (bool has_moved = true; has_moved;) {
        has_moved = false;
        each (s, p->seats) /* New members take turns, one query each. */
            has_moved |= s->has_joined && take_query(p, s);
    }
}

/* ---- assigning ---- */

static int compare_seats(const void *x, const void *y)
{
    return strcmp(((const struct seat *)x)->server->id, ((const struct seat *)y)->server->id);
}

/* Lists the members that may get queries: the servers, or the prompts if there is no server (invariant 4). */
static void add_seats(struct plan *p, struct arena *a, const struct sql_assignment *last,
                      const struct sql_servers *members)
{
    for (int is_prompt = 0; is_prompt <= 1 && p->seats.n == 0; is_prompt++)
        each (member, *members)
            if (member->is_prompt == is_prompt)
                *vector_add(a, &p->seats) = (struct seat){.server = member, .has_joined = true};
    each (s, p->seats)
        each_value (member, last->members)
            s->has_joined &= strcmp(member, s->server->id) != 0;
}

struct sql_assignment sql_assign_queries(struct arena *a, const struct sql_assignment *last,
                                         const struct sql_servers *members, const char *const *queries, int n)
{
    struct plan p = {
        .placements = arena_array(a, *p.placements, n), .owners = arena_array(a, *p.owners, n), .n = n};
    struct sql_assignment next = {0};

    if (members->n == 0)
        return next;
    add_seats(&p, a, last, members);
    ASSERT(p.seats.n > 0);
    qsort(p.seats.v, p.seats.n, sizeof(*p.seats.v), compare_seats);
    each (seat, p.seats)
        *vector_add(a, &next.members) = seat->server->id;
    for (int i = 0; i < n; i++)
        p.placements[i].query = queries[i];
    assign_sticky(&p, a->heap, last);
    for (int i = 0; i < n; i++) {
        ASSERT(p.placements[i].member && p.placements[i].home);
        *vector_add(a, &next.placements) = p.placements[i];
    }
    return next;
}

/* ---- the stored form ---- */

void sql_assignment_save(struct bytes *out, const struct sql_assignment *assignment)
{
    struct json j = {.out = out};

    json_open(&j, NULL, '{');
    json_int(&j, "version", VERSION);
    json_open(&j, "members", '[');
    each_value (member, assignment->members)
        json_str(&j, NULL, member);
    json_close(&j, ']');
    json_open(&j, "queries", '[');
    each (placement, assignment->placements) {
        json_open(&j, NULL, '[');
        json_str(&j, NULL, placement->query);
        json_str(&j, NULL, placement->member);
        json_str(&j, NULL, placement->home);
        json_close(&j, ']');
    }
    json_close(&j, ']');
    json_close(&j, '}');
}

struct sql_assignment sql_assignment_load(struct arena *a, struct slice saved)
{
    const struct doc *all = doc_parse(a, saved, NULL, NULL);
    const struct doc *item;
    struct sql_assignment out = {0};

    if (doc_int_or_zero(doc_get(all, "version")) != VERSION)
        return out;
    for (int i = 0; (item = doc_at(doc_get(all, "members"), i)); i++)
        *vector_add(a, &out.members) = doc_str(item) ?: "";
    for (int i = 0; (item = doc_at(doc_get(all, "queries"), i)); i++)
        *vector_add(a, &out.placements) = (struct sql_placement){
            doc_str(doc_at(item, 0)) ?: "", doc_str(doc_at(item, 1)) ?: "", doc_str(doc_at(item, 2))};
    return out;
}
