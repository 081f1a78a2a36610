/* The prompt of `weir sql`. */
#include "base/containers/list.h"
#include "base/text/text.h"
#include "sql/syntax/complete.h"
#include "sql/syntax/parse.h"
#include "sql/syntax/token.h"
#include "tools/console/program/line_editor.h"
#include "tools/console/program/sql_shell.h"

static const char help[] = "The language is ksqlDB's, but a topic needs no declaration. Its columns are\n"
                           "ROWKEY, the fields of its values, ROWTIME, ROWPARTITION and ROWOFFSET.\n"
                           "\n"
                           "  SHOW TOPICS;               -- or STREAMS, TABLES, QUERIES, FUNCTIONS\n"
                           "  DESCRIBE orders;\n"
                           "  SELECT * FROM orders ORDER BY total DESC LIMIT 10;\n"
                           "  SELECT * FROM LATEST('customers');        -- the last value of each key\n"
                           "  SELECT status, COUNT(*) FROM orders WINDOW TUMBLING (SIZE 1 MINUTE)\n"
                           "    GROUP BY status EMIT CHANGES;           -- goes on as records arrive\n"
                           "  CREATE STREAM big AS SELECT * FROM orders WHERE total > 100;\n"
                           "  INSERT INTO notes (ROWKEY, ROWVAL) VALUES ('a', 'hello');\n"
                           "\n"
                           "  .mode table|vertical|json|csv   how results are printed\n"
                           "  .read FILE                      run the statements of a file\n"
                           "  .quit or Ctrl-D                 leave\n"
                           "  Tab                             complete a keyword, topic or column\n"
                           "  Up, Down, Ctrl-R                find an earlier statement\n"
                           "  Ctrl-C                          end the query, or discard what you have typed\n"
                           "\n"
                           "The manual is docs/sql.md.\n";

struct prompt {
    struct sql_shell *shell;
    struct line_editor *editor;
    struct bytes statement; /* the lines so far */
    bool has_quit;
};

/* ---- completion ---- */

/* Collects the first column of SHOW or DESCRIBE. */
struct name_lister {
    struct sql_completer completer;
    struct sql_output output;
    struct sql_shell *shell;
    struct sql_words names;
};

static void collect_name(struct sql_output *o, const struct sql_row *row)
{
    struct name_lister *l = container_of(o, struct name_lister, output);

    *vector_add(l->completer.arena, &l->names) = arena_str(l->completer.arena, row->values[0].bytes);
}

static void ignore_begin(struct sql_output *o, const struct sql_result *result)
{
}

static void ignore_end(struct sql_output *o)
{
}

static void ignore_progress(struct sql_output *o, const struct sql_progress *progress)
{
}

static void ignore_notice(struct sql_output *o, const char *text)
{
}

/* Returns the name as a statement must spell it. A name gets quotes only if it needs them, because quotes
 * make it case-sensitive, and `orders` should find the stream ORDERS. */
static const char *quote_table(struct arena *a, const char *name)
{
    struct slice rest = SLICE(name);

    const bool is_one_word = sql_token_next_topic(&rest).kind == SQL_TOKEN_WORD && rest.len == 0;

    return is_one_word ? name : sql_quote_name(a, name);
}

/* Returns the columns of `table`, or all streams, tables and topics if `table` is NULL. */
static struct sql_words list_names(struct sql_completer *c, const char *table)
{
    struct name_lister *l = container_of(c, struct name_lister, completer);
    const char *text = table ? arena_printf(c->arena, "DESCRIBE %s", quote_table(c->arena, table))
                             : "SHOW STREAMS; SHOW TABLES; SHOW TOPICS";
    struct sql_error ignored; /* the user sees it when the statement runs */

    l->names = (struct sql_words){0};
    sql_shell_execute(l->shell, SLICE(text), &l->output, &ignored);
    return l->names;
}

/* Handles the Tab key. The completer sees the statement's earlier lines too, but only text in the current
 * line can be replaced. */
static size_t complete_sql(void *arg, struct slice line, size_t cursor)
{
    struct prompt *p = arg;
    struct arena arena;
    struct name_lister lister = {
        .completer = {.arena = &arena, .list_names = list_names},
        .output = {.begin = ignore_begin,
                   .row = collect_name,
                   .end = ignore_end,
                   .progress = ignore_progress,
                   .notice = ignore_notice},
        .shell = p->shell,
    };
    const size_t line_start = p->statement.len;
    size_t start;

    if (slice_trim(slice_head(line, cursor)).len == 0) { /* a tab that indents */
        line_editor_offer(p->editor, " ");
        return cursor;
    }
    arena_init(&arena, p->shell->console->heap, SIZE_MAX);
    for (int i = 0; sql_function_at(i); i++)
        *vector_add(&arena, &lister.completer.functions) = sql_function_at(i)->name;
    bytes_add(&p->statement, line.p, line.len);
    struct sql_words words =
        sql_complete(&lister.completer, bytes_slice(&p->statement), line_start + cursor, &start);
    p->statement.len = line_start;
    for (int i = 0; i < words.n && start >= line_start; i++)
        line_editor_offer(p->editor, words.v[i]);
    arena_drop(&arena);
    return start >= line_start ? start - line_start : cursor;
}

/* ---- commands ---- */

static void set_mode(struct sql_shell *shell, struct slice name)
{
    for (enum sql_format f = 0; f < SQL_FORMAT_COUNT; f++)
        if (slice_is_caseless(name, sql_format_names[f])) {
            shell->format = f;
            return;
        }
    console_warn("weir", ".mode takes table, vertical, json or csv");
}

/* Runs a command of the prompt, such as .help. Returns false if the line is SQL instead. The point may be a
 * backslash, or be missing, because users of other shells are used to that. */
static bool run_command(struct prompt *p, struct slice line)
{
    struct slice rest = slice_trim(line);
    bool has_prefix = rest.len > 0 && (rest.p[0] == '.' || rest.p[0] == '\\');

    if (has_prefix)
        rest = slice_of(rest.p + 1, rest.len - 1);
    if (rest.len > 0 && rest.p[rest.len - 1] == ';')
        rest.len--;
    struct sql_token name = sql_token_next(&rest);
    struct slice argument = slice_trim(rest);
    if (sql_token_is(name, "quit exit q"))
        p->has_quit = true;
    else if (sql_token_is(name, "help h") || slice_is(name.text, "?"))
        fputs(help, stderr);
    else if (sql_token_is(name, "mode"))
        set_mode(p->shell, argument);
    else if (sql_token_is(name, "read") && argument.len > 0)
        sql_shell_run_file(p->shell, arena_str(&p->shell->console->arena, argument));
    else if (has_prefix)
        console_warn("weir", "the commands are .help, .mode FORMAT, .read FILE and .quit");
    else
        return false;
    return true;
}

/* Adds the line to the statement, and runs the statement if it is complete. A command is recognized only in
 * the first line. */
static void handle_line(struct prompt *p, struct slice line)
{
    if (p->statement.len == 0 && run_command(p, line)) {
        line_editor_remember(p->editor, line);
        return;
    }
    bytes_add(&p->statement, line.p, line.len);
    struct slice text = bytes_slice(&p->statement);
    if (sql_is_unfinished(text)) {
        if (slice_trim(line).len == 0)
            fputs("A statement ends with a semicolon outside quotes. Ctrl-C discards it.\n", stderr);
        return;
    }
    line_editor_remember(p->editor, text);
    sql_shell_run(p->shell, text);
    p->statement.len = 0;
}

void sql_prompt_run(struct sql_shell *shell, const char *history_path)
{
    struct prompt p = {.shell = shell};
    struct line_editor_options options = {
        .history_path = history_path, .multiline = true, .complete = complete_sql, .arg = &p};

    shell->at_prompt = true;
    bytes_init(&p.statement, shell->console->heap);
    p.editor = line_editor_new(shell->console->heap, &options);
    fputs("Try SHOW TOPICS; or type .help. Ctrl-D leaves.\n", stderr);
    while (!p.has_quit && console_resume()) {
        const char *line = line_editor_read(p.editor, p.statement.len == 0 ? "sql> " : "...> ");

        if (line)
            handle_line(&p, SLICE(line));
        else if (console_is_interrupted())
            p.statement.len = 0;
        else
            p.has_quit = true;
    }
    line_editor_drop(p.editor);
    bytes_drop(&p.statement);
}
