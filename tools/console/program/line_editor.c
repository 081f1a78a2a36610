#include "tools/console/program/line_editor.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "tools/cli/table.h"
#include "tools/console/program/console.h"
#include <fcntl.h>
#include <histedit.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

enum { HISTORY_MAX = 1000, LISTED_MAX = 100, POLL_MS = 250 };

/* In the mode "bracketed paste", a terminal marks the beginning and the end of pasted text. */
#define PASTE_MODE_ON  "\033[?2004h"
#define PASTE_MODE_OFF "\033[?2004l"
#define PASTE_BEGIN    "\033[200~"
#define PASTE_END      "\033[201~"

struct line_editor {
    struct heap *heap;
    struct line_editor_options options;
    FILE *screen;
    EditLine *el;
    History *history;
    const char *prompt;
    struct termios editing; /* the terminal's settings while a line is read */
    struct arena arena;     /* for the words */
    VECTOR(const char *) words;
};

static struct line_editor *editor_of(EditLine *el)
{
    void *e;

    el_get(el, EL_CLIENTDATA, &e);
    return e;
}

/* ---- keys ---- */

static void set_paste_mode(struct line_editor *e, const char *sequence)
{
    const char *terminal = getenv("TERM");

    if (e->options.multiline && terminal && strcmp(terminal, "dumb") != 0)
        fputs(sequence, e->screen);
    fflush(e->screen);
}

/* Puts the terminal back into the mode for editing, if necessary. After Ctrl-Z and `fg`, the terminal is in
 * the mode in which the shell has left it. */
static void restore_terminal(struct line_editor *e)
{
    struct termios now;

    if (tcgetattr(STDIN_FILENO, &now) != 0 || (now.c_lflag & ICANON) == (e->editing.c_lflag & ICANON))
        return;
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &e->editing);
    set_paste_mode(e, PASTE_MODE_ON);
    el_set(e->el, EL_REFRESH);
}

/* Waits for a byte of input. Returns false at the end of the input, or after an interruption. The function
 * polls, because libedit's own read() would miss a signal that comes just before that call. */
static bool read_byte(struct line_editor *e, char *byte)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};

    while (!console_is_interrupted()) {
        if (poll(&input, 1, POLL_MS) == 1 && !console_is_interrupted())
            return read(STDIN_FILENO, byte, 1) == 1;
        restore_terminal(e);
    }
    return false;
}

/* libedit's source of input. Returns 1 after a whole UTF-8 character, and 0 if the input ends. Invalid bytes
 * are skipped. */
static int read_character(EditLine *el, wchar_t *character)
{
    mbstate_t state = {0};

    for (char byte; read_byte(editor_of(el), &byte);) {
        size_t len = mbrtowc(character, &byte, 1, &state);

        if (len <= 1)
            return 1;
        if (len == (size_t)-1)
            state = (mbstate_t){0};
    }
    return 0;
}

/* Inserts pasted text in one piece, so that its line ends run no statement, and its tabs complete no word. */
static unsigned char on_paste(EditLine *el, int key)
{
    const size_t end_len = strlen(PASTE_END);
    struct bytes text;

    (void)key;
    bytes_init(&text, editor_of(el)->heap);
    for (char byte; read_byte(editor_of(el), &byte);) {
        bytes_add(&text, byte == '\r' ? "\n" : &byte, 1);
        if (text.len >= end_len && memcmp(text.p + text.len - end_len, PASTE_END, end_len) == 0) {
            text.p[text.len - end_len] = 0;
            el_insertstr(el, (char *)text.p);
            break;
        }
    }
    bytes_drop(&text);
    return CC_REFRESH;
}

/* ---- completion ---- */

void line_editor_offer(struct line_editor *e, const char *word)
{
    if (word[0] && utf8_printable_len(SLICE(word)) == strlen(word))
        *vector_add(e->heap, &e->words) = arena_str(&e->arena, SLICE(word));
}

static int compare_words(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void sort_unique_words(struct line_editor *e)
{
    int n = 1;

    qsort(e->words.v, (size_t)e->words.n, sizeof(*e->words.v), compare_words);
    for (int i = 1; i < e->words.n; i++)
        if (strcmp(e->words.v[i], e->words.v[n - 1]) != 0)
            e->words.v[n++] = e->words.v[i];
    e->words.n = n;
}

/* Prints the completions in as many columns as fit on the screen. */
static void list_words(struct line_editor *e)
{
    const int n = min(e->words.n, LISTED_MAX);
    const int screen_width = console_terminal_width(fileno(e->screen));
    int width = 1; /* of a column */

    for (int i = 0; i < n; i++)
        width = max(width, text_screen_width(SLICE(e->words.v[i])) + 2);
    for (int i = 0; i < n; i++) {
        if (i % max(screen_width / width, 1) == 0)
            fprintf(e->screen, "\n%s", e->words.v[i]);
        else
            fprintf(e->screen, "%*s%s", width - text_screen_width(SLICE(e->words.v[i - 1])), "",
                    e->words.v[i]);
    }
    if (n < e->words.n)
        fprintf(e->screen, "\nand %d more", e->words.n - n);
    fprintf(e->screen, "\n");
}

/* Replaces the typed text by what all words begin with. If that adds nothing, lists the words. */
static unsigned char complete_word(struct line_editor *e, struct slice typed, bool at_line_end)
{
    /* The words are sorted, so what the first and the last have in common is common to all. */
    const char *first = e->words.v[0];
    const char *last = e->words.v[e->words.n - 1];
    size_t common = 0;

    while (first[common] && first[common] == last[common])
        common++;
    common = utf8_printable_len(slice_of(first, common)); /* without half a character */
    if (e->words.n > 1 && common <= typed.len) {
        list_words(e);
        return CC_REDISPLAY;
    }
    for (; typed.len > 0; utf8_next(&typed))
        el_deletestr(e->el, 1);
    el_insertstr(e->el, arena_str(&e->arena, slice_of(first, common)));
    if (e->words.n == 1 && at_line_end && !strchr("/(", first[common - 1]))
        el_insertstr(e->el, " ");
    return CC_REFRESH;
}

static unsigned char on_tab(EditLine *el, int key)
{
    struct line_editor *e = editor_of(el);
    const LineInfo *info = el_line(el);

    (void)key;
    arena_reset(&e->arena);
    e->words.n = 0;
    size_t len = (size_t)(info->lastchar - info->buffer), cursor = (size_t)(info->cursor - info->buffer);
    const char *line = arena_str(&e->arena, slice_of(info->buffer, len));
    size_t start = e->options.complete(e->options.arg, slice_of(line, len), cursor);
    if (e->words.n == 0)
        return CC_ERROR;
    sort_unique_words(e);
    return complete_word(e, slice_of(line + start, cursor - start), cursor == len);
}

/* ---- history ---- */

static History *load_history(const char *path)
{
    History *h = history_init();
    HistEvent event;

    history(h, &event, H_SETSIZE, HISTORY_MAX);
    history(h, &event, H_SETUNIQUE, 1);
    if (path)
        history(h, &event, H_LOAD, path);
    return h;
}

/* Adds an entry to the history file, and creates the file's directories. The file is read again under a lock,
 * because other prompts add to it too. The prompt works without the file, so errors are ignored. */
static void save_history_entry(struct arena *a, const char *path, const char *entry)
{
    HistEvent event;

    for (const char *slash = path; (slash = strchr(slash + 1, '/'));)
        (void)mkdir(arena_str(a, slice_of(path, (size_t)(slash - path))), 0700);
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return;
    (void)flock(fd, LOCK_EX);
    History *saved = load_history(path);
    history(saved, &event, H_ENTER, entry);
    history(saved, &event, H_SAVE, path);
    history_end(saved);
    close(fd);
}

void line_editor_remember(struct line_editor *e, struct slice text)
{
    HistEvent event;

    arena_reset(&e->arena);
    const char *entry = arena_str(&e->arena, slice_trim(text));
    if (!entry[0])
        return;
    history(e->history, &event, H_ENTER, entry);
    if (e->options.history_path)
        save_history_entry(&e->arena, e->options.history_path, entry);
}

/* ---- lines ---- */

static char *prompt_text(EditLine *el)
{
    return (char *)editor_of(el)->prompt;
}

struct line_editor *line_editor_new(struct heap *heap, const struct line_editor_options *options)
{
    static const char *const keys[][2] = {
        {"^I", "weir-complete"},       {PASTE_BEGIN, "weir-paste"},        {"^R", "em-inc-search-prev"},
        {"^W", "ed-delete-prev-word"}, {"\033[3~", "ed-delete-next-char"}, {"\033[1;5C", "em-next-word"},
        {"\033[1;5D", "ed-prev-word"},
    };
    struct line_editor *e = heap_alloc(heap, sizeof(*e));

    *e = (struct line_editor){
        .heap = heap, .options = *options, .screen = isatty(STDOUT_FILENO) ? stdout : stderr};
    arena_init(&e->arena, heap, SIZE_MAX);
    e->history = load_history(options->history_path);
    e->el = el_init("weir", stdin, e->screen, stderr);
    el_set(e->el, EL_CLIENTDATA, e);
    el_set(e->el, EL_PROMPT, prompt_text);
    el_set(e->el, EL_EDITOR, "emacs");
    el_set(e->el, EL_HIST, history, e->history);
    el_wset(e->el, EL_GETCFN, read_character);
    /* el_set() would copy these names and never free them. */
    el_wset(e->el, EL_ADDFN, L"weir-complete", L"complete a word", on_tab);
    el_wset(e->el, EL_ADDFN, L"weir-paste", L"insert pasted text", on_paste);
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
        el_set(e->el, EL_BIND, keys[i][0], keys[i][1], NULL);
    return e;
}

void line_editor_drop(struct line_editor *e)
{
    el_end(e->el);
    history_end(e->history);
    vector_drop(e->heap, &e->words);
    arena_drop(&e->arena);
    heap_free(e->heap, e);
}

const char *line_editor_read(struct line_editor *e, const char *prompt)
{
    int len;

    e->prompt = prompt;
    el_set(e->el, EL_PREP_TERM, 1); /* before the prompt appears, so that the terminal echoes no key itself */
    (void)tcgetattr(STDIN_FILENO, &e->editing);
    set_paste_mode(e, PASTE_MODE_ON);
    const char *line = el_gets(e->el, &len);
    if (!line)
        fputs(console_is_interrupted() ? "^C\n" : "\n", e->screen);
    set_paste_mode(e, PASTE_MODE_OFF);
    return line;
}
