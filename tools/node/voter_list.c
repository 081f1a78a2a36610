#include "tools/node/voter_list.h"
#include "base/reason.h"
#include "base/text/text.h"

/* Parses a number from 0 to max, which may have only digits. */
static bool number_parse(struct slice s, int64_t max, int64_t *out)
{
    return s.len > 0 && s.p[0] != '+' && slice_int(s, 0, max, out);
}

static struct slice trim(struct slice s)
{
    while (s.len && s.p[0] == ' ')
        s = slice_of(s.p + 1, s.len - 1);
    while (s.len && s.p[s.len - 1] == ' ')
        s.len--;
    return s;
}

/* Like slice_cut(), but returns false if `rest` has no `c`. */
static bool split_at(struct slice *rest, uint8_t c, struct slice *out)
{
    return slice_cut(rest, c, out) && rest->p;
}

/* Takes "HOST:" or "[IPV6]:" from the front of `rest`. */
static bool host_parse(struct slice *rest, struct formatted_voter *v, char *why)
{
    struct slice host;

    if (rest->len && rest->p[0] == '[') {
        *rest = slice_of(rest->p + 1, rest->len - 1);
        if (!split_at(rest, ']', &host))
            return fail_because(why, VOTER_LIST_WHY_MAX,
                                "Hostname began with left bracket, but no right bracket was found.");
        if (rest->len == 0 || rest->p[0] != ':')
            return fail_because(why, VOTER_LIST_WHY_MAX, "Port section must start with a colon.");
        *rest = slice_of(rest->p + 1, rest->len - 1);
    } else if (!split_at(rest, ':', &host)) {
        return fail_because(why, VOTER_LIST_WHY_MAX, "No colon following hostname could be found.");
    }
    if (host.len == 0 || host.len > FORMATTED_HOST_MAX)
        return fail_because(why, VOTER_LIST_WHY_MAX, "node %d needs a host of 1 to %d characters", v->node,
                            FORMATTED_HOST_MAX);
    memcpy(v->host, host.p, host.len);
    return true;
}

static bool voter_parse(struct slice s, struct formatted_voter *v, char *why)
{
    struct slice rest = trim(s), part;
    int64_t n;

    *v = (struct formatted_voter){.node = -1};
    if (!split_at(&rest, '@', &part))
        return fail_because(why, VOTER_LIST_WHY_MAX, "No @ found in dynamic voter string.");
    if (!number_parse(part, INT32_MAX - 1, &n))
        return fail_because(why, VOTER_LIST_WHY_MAX, "Failed to parse node id in dynamic voter string.");
    v->node = (int32_t)n;
    if (!host_parse(&rest, v, why))
        return false;
    if (!split_at(&rest, ':', &part))
        return fail_because(why, VOTER_LIST_WHY_MAX, "No colon following port could be found.");
    if (!number_parse(part, INT32_MAX, &n))
        return fail_because(why, VOTER_LIST_WHY_MAX, "Failed to parse port in dynamic voter string.");
    if (n == 0 || n > UINT16_MAX)
        return fail_because(why, VOTER_LIST_WHY_MAX, "Invalid port %d in dynamic voter string.", (int)n);
    v->port = (uint16_t)n;
    if (!uuid_parse(rest, &v->directory_id) || uuid_is_zero(v->directory_id))
        return fail_because(why, VOTER_LIST_WHY_MAX, "Failed to parse directory ID in dynamic voter string.");
    return true;
}

static bool check_voter_can_be_added(const struct formatted *f, const struct formatted_voter *v, char *why)
{
    for (int i = 0; i < f->n; i++) {
        if (f->v[i].node == v->node)
            return fail_because(why, VOTER_LIST_WHY_MAX, "Node id %d was specified more than once.", v->node);
        if (uuid_eq(f->v[i].directory_id, v->directory_id))
            return fail_because(why, VOTER_LIST_WHY_MAX, "nodes %d and %d have the same directory id",
                                f->v[i].node, v->node);
    }
    return f->n < VOTERS_MAX ||
           fail_because(why, VOTER_LIST_WHY_MAX, "there can't be more than %d voters", VOTERS_MAX);
}

bool voter_list_parse(const char *text, struct formatted *out, char why[VOTER_LIST_WHY_MAX])
{
    struct slice rest = SLICE(text), one;

    *out = (struct formatted){.n = 0};
    while (slice_cut(&rest, ',', &one)) {
        struct formatted_voter v;

        if (trim(one).len == 0)
            continue;
        if (!voter_parse(one, &v, why) || !check_voter_can_be_added(out, &v, why))
            return false;
        out->v[out->n++] = v;
    }
    return out->n > 0 || fail_because(why, VOTER_LIST_WHY_MAX, "No voters given.");
}
