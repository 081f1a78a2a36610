/* Keeps the latest changes that this server has made in a list, the oldest first. */
#include "sql/server/commands.h"
#include "base/containers/vector.h"
#include <pthread.h>

enum { COMMANDS_MAX = 1000, ENTRY_BYTES_MAX = 4096 };

struct entry {
    char *principal, *id;
    struct bytes status; /* JSON */
};
struct sql_commands {
    struct heap *heap;
    pthread_mutex_t lock;
    VECTOR(struct entry);
};

/* Compares the ids of two commands, and ignores backticks, which a client may leave out of a URL. */
static bool is_same_id(const char *x, const char *y)
{
    for (;; x++, y++) {
        x += strspn(x, "`");
        y += strspn(y, "`");
        if (*x != *y || !*x)
            return *x == *y;
    }
}

static int find_entry(const struct sql_commands *all, const char *principal, const char *id)
{
    for (int i = 0; i < all->n; i++)
        if (strcmp(all->v[i].principal, principal) == 0 && is_same_id(all->v[i].id, id))
            return i;
    return -1;
}

static void remove_entry(struct sql_commands *all, int at)
{
    heap_free(all->heap, all->v[at].principal);
    heap_free(all->heap, all->v[at].id);
    bytes_drop(&all->v[at].status);
    vector_remove(all, at, 1);
}

void sql_command_write_status(struct json *j, const char *name, const struct sql_command *command)
{
    json_open(j, name, '{');
    json_str(j, "status", "SUCCESS");
    json_str(j, "message", command->message);
    json_str(j, "queryId", command->query_id);
    json_close(j, '}');
}

void sql_commands_add(struct sql_commands *all, const struct sql_command *command)
{
    if (strlen(command->id) + strlen(command->message) > ENTRY_BYTES_MAX)
        return;
    struct entry entry = {heap_str(all->heap, SLICE(command->principal)),
                          heap_str(all->heap, SLICE(command->id)),
                          {.heap = all->heap}};

    sql_command_write_status(&(struct json){.out = &entry.status}, NULL, command);
    pthread_mutex_lock(&all->lock);
    const int earlier = find_entry(all, entry.principal, entry.id);
    /* The entry replaces an earlier one with its id, or else the oldest one if the list is full. */
    if (earlier >= 0 || all->n == COMMANDS_MAX)
        remove_entry(all, max(earlier, 0));
    *vector_add(all->heap, all) = entry;
    pthread_mutex_unlock(&all->lock);
}

bool sql_commands_write_one(struct sql_commands *all, const char *principal, const char *id, struct json *j)
{
    pthread_mutex_lock(&all->lock);
    const int at = find_entry(all, principal, id);
    if (at >= 0)
        json_raw(j, NULL, bytes_slice(&all->v[at].status));
    pthread_mutex_unlock(&all->lock);
    return at >= 0;
}

void sql_commands_write_all(struct sql_commands *all, const char *principal, struct json *j)
{
    json_open(j, NULL, '{');
    json_open(j, "commandStatuses", '{');
    pthread_mutex_lock(&all->lock);
    each (entry, *all)
        if (strcmp(entry->principal, principal) == 0)
            json_str(j, entry->id, "SUCCESS");
    pthread_mutex_unlock(&all->lock);
    json_close(j, '}');
    json_close(j, '}');
}

struct sql_commands *sql_commands_new(struct heap *heap)
{
    struct sql_commands *all = heap_alloc(heap, sizeof(*all));

    *all = (struct sql_commands){.heap = heap, .lock = PTHREAD_MUTEX_INITIALIZER};
    return all;
}

void sql_commands_drop(struct sql_commands *all)
{
    while (all->n > 0)
        remove_entry(all, all->n - 1);
    vector_drop(all->heap, all);
    heap_free(all->heap, all);
}
