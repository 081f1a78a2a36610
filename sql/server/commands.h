/* Remembers the latest changes that this server has made, for /status. A change is complete before its response, so all of them have
 * succeeded. Each user sees only its own. Any thread may use it. */
#pragma once
#include "base/text/json.h"

struct sql_command {
    const char *principal, *id, *message;
    const char *query_id; /* NULL: none */
};

struct sql_commands;
struct sql_commands *sql_commands_new(struct heap *heap);
void sql_commands_drop(struct sql_commands *all);

void sql_command_write_status(struct json *j, const char *name, const struct sql_command *command);
void sql_commands_add(struct sql_commands *all, const struct sql_command *command);
/* Writes the status of one command, whose id may lack its backticks. False: there is none. */
bool sql_commands_write_one(struct sql_commands *all, const char *principal, const char *id, struct json *j);
void sql_commands_write_all(struct sql_commands *all, const char *principal, struct json *j);
