/* Remembers the latest changes (ksqlDB's "commands") that this SQL server has made, for the REST endpoint
 * /status. A change is complete before its response is sent, so all remembered changes have succeeded. Each
 * user sees only their own changes. Any thread may call these functions. */
#pragma once
#include "base/text/json.h"

struct sql_command {
    const char *principal, *id, *message;
    const char *query_id; /* NULL if the command has no persistent query */
};

struct sql_commands;
struct sql_commands *sql_commands_new(struct heap *heap);
void sql_commands_drop(struct sql_commands *all);

void sql_command_write_status(struct json *j, const char *name, const struct sql_command *command);
void sql_commands_add(struct sql_commands *all, const struct sql_command *command);
/* Writes the status of one command as JSON. `id` may be given without its backticks. Returns false if the
 * principal has no such command. */
bool sql_commands_write_one(struct sql_commands *all, const char *principal, const char *id, struct json *j);
void sql_commands_write_all(struct sql_commands *all, const char *principal, struct json *j);
