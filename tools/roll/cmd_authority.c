/* `weir authority`: takes a cluster with secure=true through the three steps that replace its certificate
 * authority (base/crypto/authorities.h). Each step changes the operator's copy of authority.pem, and then
 * rolls the nodes that don't run with that file yet. --exec copies the file to a node, so the key never passes
 * through the cluster.
 *
 * The file says what the nodes should have, and the nodes say what they have. There is no other state, so the
 * same command continues after a kill. The command logs in as the nodes do, with what follows from the file,
 * because admin's login changes during the replacement. */
#include "base/crypto/authorities.h"
#include "base/text/text.h"
#include "base/whole_file.h"
#include "proto/schema/NodeStatus.h"
#include "tools/cli/commands.h"
#include "tools/cli/lists.h"
#include "tools/client/scram_users.h"
#include "tools/roll/roll_run.h"

/* clang-format off */
const struct flag flags_authority[] = {
    ACTION("add", "step 1: create a new authority, which the nodes accept beside the old one"),
    ACTION("switch", "step 2: let the nodes use the new authority; every client must trust it by now"),
    ACTION("finish", "step 3: end the old authority, with its passwords and logins"),
    ACTION("switch-back", "return from step 2 to step 1, if clients turn out to lack the new ca.pem"),
    {"file", 0, FLAG_TEXT, "FILE", "authority.pem", NULL, "your copy of the nodes' authority.pem, which this command changes and logs in with"},
    {"exec", 0, FLAG_TEXT, "COMMAND", NULL, NULL, "the command that copies that file to a node and restarts the node; {host} and {id} are replaced"},
    FLAGS_ROLL, FLAGS_CLIENT, {0}};
/* clang-format on */

enum { VIEW_PAUSE_MS = 200 };

static const struct action {
    const char *name;
    enum authority_step goal;
    const char *next; /* what the operator does afterwards */
} actions[] = {
    {"add", AUTHORITY_ADDED,
     "Step 1 of 3 is done: the nodes accept both authorities. Fetch ca.pem and admin's login files from a "
     "node, and give that ca.pem to every client. Only then run `weir authority switch`."},
    {"switch", AUTHORITY_SWITCHED,
     "Step 2 of 3 is done: the nodes use the new authority. Fetch admin's login files from a node again, "
     "because they have a new password. Then run `weir authority finish`."},
    {"finish", AUTHORITY_ALONE,
     "Step 3 of 3 is done: the nodes accept only one authority and its passwords. Give clients the ca.pem "
     "that the nodes have now, so that they no longer trust the old authority."},
    {"switch-back", AUTHORITY_ADDED,
     "The nodes use the old authority again. When every client has both certificates, run `weir authority "
     "switch`."}};

static const char NOTHING_TO_FINISH[] =
    "No replacement is under way, and this command has replaced no key: the nodes accept only the authority "
    "that the file had already. To replace that authority, begin with `weir authority add`.";

struct node_state {
    int32_t id;
    bool is_down, has_responded;
    struct authority_state authorities;
};

struct replacement {
    struct tool *t;
    const struct action *action;
    const char *path;
    struct authorities before, after; /* the file as it was read, and as this step needs it */
    struct authority_state had, goal; /* the same, as nodes report it */
    VECTOR(struct node_state) nodes;
};

static struct authority_state state_of(struct arena *a, const struct authorities *all)
{
    return authority_state_of(a, SLICE(authorities_certificates(a, all)));
}

static bool is_same(const struct authority_state *a, const struct authority_state *b)
{
    return slice_eq(a->used, b->used) && slice_eq(a->other, b->other);
}

static bool accepts(const struct authority_state *node, struct slice authority)
{
    return slice_eq(node->used, authority) || slice_eq(node->other, authority);
}

/* ---- what the file should have ---- */

static bool read_authority_file(struct replacement *r)
{
    struct slice text;

    if (!tool_read_file(r->t, r->path, &text))
        return false;
    if (!authorities_parse(&r->t->arena, text, &r->before)) {
        tool_fail(r->t, "%s is damaged, or is no authority.pem. Copy the file from a node", r->path);
        return false;
    }
    r->had = state_of(&r->t->arena, &r->before);
    return true;
}

/* Computes the file's authorities after this step. If the file has the step already, they stay the same. */
static bool plan_step(struct replacement *r)
{
    const enum authority_step from = r->had.step, to = r->action->goal;
    const bool is_add = strcmp(r->action->name, "add") == 0;
    /* Every authority that `add` creates has a PLAIN password for admin. */
    const bool is_first_authority = from == AUTHORITY_ALONE && !r->before.v[0].admin_is_plain;
    struct tool *t = r->t;

    r->after = r->before;
    if (from == AUTHORITY_ALONE && is_add)
        authorities_add_new(&t->arena, &r->after, true, io_wall_ms(t->io) / 1000);
    else if (from == AUTHORITY_ALONE && to != AUTHORITY_ALONE)
        tool_fail(t, "%s has only one authority. `weir authority add` comes first", r->path);
    else if (from == AUTHORITY_SWITCHED && is_add)
        tool_fail(t, "%s has reached step 2. `weir authority finish` comes next", r->path);
    else if (from == AUTHORITY_ADDED && to == AUTHORITY_ALONE)
        tool_fail(t, "%s still uses the old authority. `weir authority switch` comes first", r->path);
    else if (is_first_authority)
        tool_fail(t,
                  "%s still has the cluster's first authority, and nothing was replaced. `weir authority "
                  "add` comes first",
                  r->path);
    else if (to == AUTHORITY_ALONE)
        r->after.n = 1;
    else if (from != to)
        r->after = (struct authorities){{r->before.v[1], r->before.v[0]}, 2};
    r->goal = state_of(&t->arena, &r->after);
    return !t->ended;
}

/* ---- what the nodes have ---- */

/* The login follows from the file as it was read, so nodes accept it before and after this step. */
static bool log_in_as_node(struct replacement *r)
{
    struct arena *a = &r->t->arena;
    const struct property settings[] = {
        {.name = "security.protocol", .value = "SASL_SSL"},
        {.name = "ssl.truststore.type", .value = "PEM"},
        {.name = "ssl.truststore.certificates", .value = authorities_certificates(a, &r->before)},
        {.name = "sasl.mechanism", .value = "PLAIN"},
        {.name = "sasl.jaas.config",
         .value = arena_printf(a,
                               "org.apache.kafka.common.security.plain.PlainLoginModule required "
                               "username=\"" SECURED_NODE "\" password=\"%s\";",
                               authority_password(a, &r->before.v[0], SECURED_NODE))}};

    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++)
        *vector_add(a, &r->t->client_settings) = settings[i];
    return tool_read_client_options(r->t, "bootstrap-server") && roll_connect(r->t);
}

static void ask_node(struct tool *t, struct node_state *node)
{
    struct NodeStatusRequest *in = session_request(t, API_NodeStatus);

    in->node_id = node->id;
    in->brief = true;
    const struct client_call *call = session_try(t, client_node(node->id), API_NodeStatus, in);
    const struct NodeStatusResponse *out = call->err ? NULL : call->out;

    node->has_responded = out && !out->error_code;
    if (node->has_responded)
        node->authorities = (struct authority_state){.used = arena_copy(&t->arena, out->used_authority),
                                                     .other = arena_copy(&t->arena, out->other_authority),
                                                     .step = out->authority_step};
}

static void read_node(struct replacement *r, const struct view *v, int32_t id)
{
    struct node_state *node = vector_add(&r->t->arena, &r->nodes);

    *node = (struct node_state){.id = id, .is_down = roll_is_node_down(v, id)};
    if (!node->is_down)
        ask_node(r->t, node);
}

static const char *try_read_nodes(struct replacement *r)
{
    struct view v;
    const char *why = view_poll(r->t, client_any(), &v);

    r->nodes.n = 0;
    if (why)
        return why;
    for (int i = 0; i < v.n_brokers; i++)
        read_node(r, &v, v.brokers[i].id);
    for (const struct view_voter *voter = v.voters; voter < v.voters + v.n_voters; voter++) {
        if (view_broker(&v, voter->id))
            continue;
        if (voter->host.len > 0)
            session_set_node_address(r->t, voter->id, voter->host, voter->port);
        read_node(r, &v, voter->id);
    }
    each (node, r->nodes)
        if (!node->is_down && !node->has_responded)
            return arena_printf(&r->t->arena, "node %d doesn't respond", node->id);
    return NULL;
}

/* Waits until each node has responded or counts as down. A node that was killed a moment ago does neither. */
static bool read_nodes(struct replacement *r)
{
    const int64_t end = io_wall_ms(r->t->io) + flag_number(&r->t->flags, "timeout") * 1000;

    for (const char *why; (why = try_read_nodes(r));) {
        if (io_wall_ms(r->t->io) > end) {
            tool_fail(r->t, "the nodes' authorities can't be read: %s. Run this command again later", why);
            return false;
        }
        session_pause(r->t, VIEW_PAUSE_MS);
        session_reset_arena(r->t);
    }
    return true;
}

/* Returns why the step can't be taken while this node runs, or NULL if it can. */
static const char *find_obstacle(const struct replacement *r, const struct authority_state *node)
{
    /* After the file has taken step 3, it no longer knows the old authority that nodes in step 2 have. */
    const bool awaits_step_3 = r->goal.step == AUTHORITY_ALONE && node->step == AUTHORITY_SWITCHED;
    const bool has_unknown_authority = node->other.len > 0 && !accepts(&r->had, node->other);

    if (node->used.len == 0)
        return "doesn't report its authority. It needs secure=true, and a version of weir after 0.4.0";
    if (has_unknown_authority && !awaits_step_3)
        return "has an authority that the file lacks. Copy authority.pem from that node, and use the copy";
    if (!accepts(node, r->goal.used) || !accepts(&r->goal, node->used))
        return "lacks the previous step. Run the command of that step again; `weir status` shows the step";
    return NULL;
}

/* A node that is down hinders no step, because the node gets the file before it starts again. */
static bool check_nodes_allow_step(struct replacement *r)
{
    each (node, r->nodes) {
        const char *obstacle = node->is_down ? NULL : find_obstacle(r, &node->authorities);

        if (obstacle) {
            tool_fail(r->t, "nothing was changed, because node %d %s", node->id, obstacle);
            return false;
        }
    }
    return true;
}

static bool has_step(const struct replacement *r, const struct node_state *node)
{
    return node->has_responded && is_same(&node->authorities, &r->goal);
}

/* ---- the step ---- */

/* The cluster's first authority has put admin's password into the metadata, where it would outlive the
 * authority. The password is deleted before the file forgets that authority. */
static bool delete_old_admin_password(struct replacement *r)
{
    struct property mechanism = {.name = "SCRAM-SHA-512"};

    if (r->after.n >= r->before.n || r->before.v[1].admin_is_plain)
        return true;
    const struct DescribeUserScramCredentialsResponse *users = scram_users_read(r->t, SECURED_ADMIN);

    if (!users)
        return false;
    each (user, users->results)
        each (credential, user->credential_infos)
            if (strcmp(scram_users_mechanism(credential), mechanism.name) == 0)
                return scram_users_change(r->t, SECURED_ADMIN, &(struct properties){0},
                                          &(struct properties){.v = &mechanism, .n = 1}, SLICE_NULL);
    return true;
}

static bool write_authority_file(struct replacement *r)
{
    struct tool *t = r->t;
    const char *slash = strrchr(r->path, '/');
    const char *dir = slash ? arena_printf(&t->arena, "%.*s", (int)(slash - r->path + 1), r->path) : ".";

    if (is_same(&r->had, &r->goal))
        return true;
    const enum err err = whole_file_replace_private(t->io, dir, slash ? slash + 1 : r->path,
                                                    authorities_text(&t->arena, &r->after));
    if (err)
        tool_fail(t, "%s can't be written: %s", r->path, err_text(err));
    return !err;
}

/* Without --nodes, all nodes are chosen. */
static bool is_chosen(const struct roll_options *o, int32_t id)
{
    return o->nodes.n == 0 || ids_has(o->nodes, id);
}

/* Returns the chosen nodes that lack the step: either those that are down, or those that run. */
static struct ids nodes_to_restart(struct replacement *r, const struct roll_options *o, bool down)
{
    int32_t *ids = arena_array(&r->t->arena, int32_t, r->nodes.n + 1);
    int n = 0;

    each (node, r->nodes)
        if (node->is_down == down && is_chosen(o, node->id) && !has_step(r, node))
            ids[n++] = node->id;
    return (struct ids){ids, n};
}

static void fail_for_missing_file(struct replacement *r, int32_t id)
{
    tool_fail(r->t,
              "node %d doesn't run with %s. --exec must copy that file to the node's authority.pem, "
              "and then restart the node. Run this command again",
              id, r->path);
}

/* A restart alone doesn't show that --exec has copied the file. If the node doesn't respond now,
 * report_result() judges it. */
static bool verify_node(void *arg, int32_t id)
{
    struct replacement *r = arg;
    struct node_state node = {.id = id};

    ask_node(r->t, &node);
    if (node.has_responded && !has_step(r, &node))
        fail_for_missing_file(r, id);
    return !r->t->ended;
}

static bool roll_nodes(struct replacement *r, const struct roll_options *o, struct ids nodes,
                       struct ids later)
{
    struct roll_options part = *o;

    part.nodes = nodes;
    part.later = later;
    part.verify = verify_node;
    part.arg = r;
    if (nodes.n > 0)
        roll_run(r->t, &part);
    return !r->t->ended;
}

/* Returns true if the file and all nodes that run have one authority. Nothing shows whether `finish` has
 * ended a replacement a moment ago, or years ago. */
static bool is_finished_already(const struct replacement *r)
{
    each (node, r->nodes)
        if (node->has_responded && !has_step(r, node))
            return false;
    return r->had.step == AUTHORITY_ALONE && r->goal.step == AUTHORITY_ALONE;
}

static void report_result(struct replacement *r, const struct roll_options *o, const char *next)
{
    struct tool *t = r->t;
    int32_t *lacking = arena_array(&t->arena, int32_t, r->nodes.n + 1);
    int n = 0;

    each (node, r->nodes) {
        if (has_step(r, node))
            continue;
        if (is_chosen(o, node->id)) {
            fail_for_missing_file(r, node->id);
            return;
        }
        lacking[n++] = node->id;
    }
    row_begin(&t->rows, NULL);
    row_ids(&t->rows, "lacking", lacking, n);
    row_end(&t->rows);
    if (n == 0)
        rows_printf(&t->rows, "%s\n", next);
    else
        rows_printf(&t->rows,
                    "These nodes are down, or still lack this step: %s. Run this command for them later.\n",
                    ids_text(&t->arena, lacking, n));
}

static void take_step(struct replacement *r, const struct roll_options *o)
{
    const struct ids down = nodes_to_restart(r, o, true), running = nodes_to_restart(r, o, false);
    const char *next = is_finished_already(r) ? NOTHING_TO_FINISH : r->action->next;

    if (!o->dry_run && !(delete_old_admin_password(r) && write_authority_file(r)))
        return;
    /* Nodes that are down come first, because the others may not restart without them. */
    if (!roll_nodes(r, o, down, running) || !roll_nodes(r, o, running, (struct ids){0}))
        return;
    if (!o->dry_run && read_nodes(r))
        report_result(r, o, next);
}

void cmd_authority(struct tool *t)
{
    struct replacement r = {.t = t, .path = flag_text(&t->flags, "file")};
    struct roll_options o;

    t->world->interruptible(t->world->arg);
    for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]); i++)
        if (strcmp(actions[i].name, tool_first_argument(t)) == 0)
            r.action = &actions[i];
    if (!r.action) {
        tool_usage(t, "authority needs one of add, switch, finish and switch-back");
        return;
    }
    if (!roll_parse_flags(t, &o))
        return;
    if (!flag_given(&t->flags, "exec") && !o.dry_run) {
        tool_usage(t, "authority needs --exec with the command that copies the file to a node, and restarts "
                      "the node; --dry-run only prints the order");
        return;
    }

    const char *command =
        arena_printf(&t->arena, "authority %s --file %s", r.action->name, shell_quote(&t->arena, r.path));

    if (!roll_use_exec(t, command, &o))
        return;
    if (read_authority_file(&r) && plan_step(&r) && log_in_as_node(&r) && read_nodes(&r) &&
        check_nodes_allow_step(&r))
        take_step(&r, &o);
}
