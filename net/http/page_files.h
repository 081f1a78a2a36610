/* Serves the static files of weir's two web pages, the status page and `weir ui`. The build embeds the files
 * in the program. Each page has its own files, and both pages also get the files of the folder pages/, under
 * the URL path /shared/.
 *
 * Loop: the loop of the request. */
#pragma once
#include "base/include_file.h"
#include "net/http/server.h"

/* Embeds the file at `path`, relative to the repository's root, in the program. Defines the function `name`,
 * which returns the file's bytes, for use as page_file.content. */
#define PAGE_FILE_CONTENT(name, path)                                                                        \
    static struct slice name(void);                                                                          \
    INCLUDE_FILE(name, path)

struct page_file {
    /* The file's path in a URL. Its ending selects the media type: .js, .css, or else HTML. */
    const char *path;
    struct slice (*content)(void);
};

/* Responds with the file at the request's path, or with 404. `own` is the array of this page's own files, and
 * ends with a zeroed element. */
void page_files_serve(struct http_request *r, const struct page_file *own);
