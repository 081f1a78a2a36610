/* A member's client id is "server" or "prompt", its id and its name, with slashes between them. Members of
 * different releases must agree on that. An id has 16 random hex digits, and then STICKY_SUFFIX. Without that
 * suffix, a server of weir 0.4.0 would divide the queries by another rule than the other members. */
#include "sql/service/members.h"
#include "base/text/text.h"
#include <inttypes.h>

#define STICKY_SUFFIX "-sticky"

const char *sql_member_new_id(struct arena *a, uint64_t random)
{
    return arena_printf(a, "%016" PRIx64 STICKY_SUFFIX, random);
}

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
    each (member, *members)
        if (slice_is(id, member->id))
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
    each_value (name, names) {
        struct slice rest = SLICE(name);
        struct slice kind, id;

        if (slice_cut(&rest, '/', &kind) && (slice_is(kind, "server") || slice_is(kind, "prompt")) &&
            slice_cut(&rest, '/', &id) && !sql_members_have(out, id))
            *vector_add(a, out) =
                (struct sql_server){arena_str(a, rest), arena_str(a, id), slice_is(kind, "prompt")};
    }
    return true;
}
