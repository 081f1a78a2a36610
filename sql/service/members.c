/* A member's client id is "server" or "prompt", its id and its name, with slashes between them. Members of different releases must agree
 * on that, and on the assignment. */
#include "sql/service/members.h"
#include "base/compression/codec.h"
#include "base/text/text.h"

const char *sql_members_group(struct arena *a, const char *service_id)
{
    return arena_printf(a, SQL_INTERNAL_PREFIX "%s-servers", service_id);
}

const char *sql_member_name(struct arena *a, const struct sql_server *server)
{
    return arena_printf(a, "%s/%s/%s", server->is_prompt ? "prompt" : "server", server->id, server->name);
}

bool sql_members_have(const struct sql_servers *members, struct slice id)
{
    for (int i = 0; i < members->n; i++)
        if (slice_is(id, members->v[i].id))
            return true;
    return false;
}

bool sql_members_list(struct sql_cluster *c, struct arena *a, const char *group, struct sql_servers *out,
                      struct sql_error *e)
{
    struct sql_members names;

    *out = (struct sql_servers){0};
    if (!sql_group_list_members(c, group, a, &names, e))
        return false;
    for (int i = 0; i < names.n; i++) {
        struct slice rest = SLICE(names.v[i]), kind, id;

        if (slice_cut(&rest, '/', &kind) && (slice_is(kind, "server") || slice_is(kind, "prompt")) &&
            slice_cut(&rest, '/', &id) && !sql_members_have(out, id))
            *vector_add(a, out) =
                (struct sql_server){arena_str(a, rest), arena_str(a, id), slice_is(kind, "prompt")};
    }
    return true;
}

/* Rendezvous hashing. It uses the name first, so that a server gets its queries and their files back after a restart. */
static bool prefers(const char *query, const struct sql_server *x, const struct sql_server *y)
{
    const uint64_t seed = xxh3_64(SLICE(query));
    const uint64_t of_x = map_hash(seed, SLICE(x->name)), of_y = map_hash(seed, SLICE(y->name));

    return of_x != of_y ? of_x > of_y : strcmp(x->id, y->id) > 0;
}

int *sql_members_assign(struct arena *a, const struct sql_servers *members, const char *const *queries, int n)
{
    int *owners = arena_alloc(a, n * sizeof(*owners)), *loads = arena_alloc(a, members->n * sizeof(*loads));
    int n_servers = 0;

    for (int k = 0; k < members->n; k++)
        n_servers += !members->v[k].is_prompt;

    const int n_eligible = n_servers ?: members->n ?: 1, share = n / n_eligible;
    int extras = n % n_eligible; /* so many members get one more */

    for (int i = 0; i < n; i++) {
        int best = -1;

        for (int k = 0; k < members->n; k++)
            if ((n_servers == 0 || !members->v[k].is_prompt) && loads[k] < share + (extras > 0) &&
                (best < 0 || prefers(queries[i], &members->v[k], &members->v[best])))
                best = k;
        if (best >= 0 && ++loads[best] > share)
            extras--;
        owners[i] = best;
    }
    return owners;
}
