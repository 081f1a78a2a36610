#include "recipes.h"
#include "base/check.h"
#include "stored_files.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include <stdio.h>

enum { REFUSALS_MAX = 3, DIRECTORY_MARK = 0x40 };
static const char *const log_dirs[RECIPES_DIRS_MAX] = {DISKS_ROOT "/0", DISKS_ROOT "/1"};

void recipes_init(struct recipes *r, struct weir_node *node)
{
    ASSERT(node->n_dirs <= RECIPES_DIRS_MAX);
    *r = (struct recipes){.node = node, .metadata_dir = DISKS_ROOT "/0"};
}

static bool mentions(struct slice line, const char *text)
{
    return memmem(line.p, line.len, text, strlen(text));
}

void recipes_read_log_line(struct recipes *r, struct slice line)
{
    for (int i = 0; i < r->node->n_dirs && mentions(line, "is offline until a restart"); i++)
        if (mentions(line, log_dirs[i]))
            r->offline |= 1u << i;
    if (mentions(line, "compare cluster.id=") && !mentions(line, "cluster.id=sim-cluster "))
        r->has_wrong_cluster_id = true;
    if (mentions(line, "weir-epoch-journal.* can't be written") && mentions(line, "no such file"))
        r->has_lost_metadata_dir = true;
}

bool recipes_need_restart(const struct recipes *r)
{
    return r->offline || r->has_wrong_cluster_id || r->has_lost_metadata_dir;
}

static void format(struct recipes *r, const char *dir)
{
    sim_note(r->node->s, "OPERATOR on node %d: formats %s", r->node->id, dir);
    sim_disk_limit(r->node->s, r->node->id, -1); /* the operator makes room for that */
    r->node->disks++;
    weir_node_dir(r->node, dir, DIRECTORY_MARK);
}

void recipes_use_new_metadata_dir(struct recipes *r)
{
    char setting[64];

    snprintf(r->metadata_dir, sizeof(r->metadata_dir), DISKS_ROOT "/meta%d", r->node->disks);
    snprintf(setting, sizeof(setting), "metadata.log.dir=%s", r->metadata_dir);
    weir_node_set(r->node, setting);
    format(r, r->metadata_dir);
}

static void replace_disk(struct recipes *r, const char *dir, struct arena *a)
{
    const struct weir_node *n = r->node;

    tally_add(TALLY_damage_disks_replaced_by_the_operator, 1);
    sim_damage_begin(n->s, n->id);
    (void)sim_file_remove(n->s, n->id, dir);
    sim_damage_end(n->s, n->id, arena_printf(a, "the operator replaces %s, which stays offline", dir));
    format(r, dir);
}

/* A later line would override the right one. */
static bool has_right_cluster_id(struct slice text)
{
    static const char line[] = "\ncluster.id=sim-cluster\n";
    const char *at = text.p ? strstr((const char *)text.p, line) : NULL;

    return at && !strstr(at + strlen(line), "cluster.id");
}

static bool format_if_refused(struct recipes *r, const char *dir, struct arena *a)
{
    const struct weir_node *n = r->node;
    const char *path = arena_printf(a, "%s/meta.properties", dir);
    const struct slice text = stored_file_read(n->s, a, n->id, path);
    bool is_blamed = n->why != E_INCONSISTENT_CLUSTER_ID && strstr(n->text, dir) &&
                     (strstr(n->text, "meta.properties") || strstr(n->text, "directory.id"));

    if (!is_blamed && has_right_cluster_id(text))
        return false;
    tally_add(TALLY_damage_formatted_directories, 1);
    (void)sim_file_remove(n->s, n->id, path);
    format(r, dir);
    return true;
}

void recipes_follow(struct recipes *r, struct arena *a)
{
    const struct weir_node *n = r->node;
    bool has_failed = r->has_wrong_cluster_id || (n->stopped && n->why != E_OK && n->why != E_FULL),
         acted = false;

    for (int i = 0; i < n->n_dirs; i++) {
        r->times_offline[i] = r->offline >> i & 1 ? r->times_offline[i] + 1 : 0;
        if (r->times_offline[i] > 1) {
            replace_disk(r, log_dirs[i], a);
            r->times_offline[i] = 0;
            acted = true;
        } else if (has_failed) {
            acted |= format_if_refused(r, log_dirs[i], a);
        }
    }
    acted = acted || (has_failed && format_if_refused(r, r->metadata_dir, a));
    if (has_failed && !acted && strstr(n->text, "metadata")) {
        tally_add(TALLY_damage_new_metadata_directories, 1);
        recipes_use_new_metadata_dir(r);
        acted = true;
    }
    r->offline = 0;
    r->has_wrong_cluster_id = r->has_lost_metadata_dir = false;
    r->refusals = has_failed && !acted ? r->refusals + 1 : 0;
    SIM_CHECK(r->refusals < REFUSALS_MAX, "node %d doesn't start, and no recipe fits: %s", n->id, n->text);
}
