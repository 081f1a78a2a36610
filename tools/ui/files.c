#include "tools/ui/files.h"
#include "base/include_file.h"
#include "base/text/text.h"
#include "net/http/page_css.h"

#define TYPE_html "text/html"
#define TYPE_css  "text/css"
#define TYPE_js   "text/javascript"

#define PAGE_FILE(name, ending)                                                                              \
    static struct slice name##_##ending(void);                                                               \
    INCLUDE_FILE(name##_##ending, "tools/ui/page/" #name "." #ending)
#include "tools/ui/files.def"
#undef PAGE_FILE

static const struct {
    const char *path, *type;
    struct slice (*content)(void);
} files[] = {
    {"/page.css", TYPE_css, page_css},
#define PAGE_FILE(name, ending) {"/" #name "." #ending, TYPE_##ending, name##_##ending},
#include "tools/ui/files.def"
#undef PAGE_FILE
};

struct slice ui_find_file(struct slice path, const char **type)
{
    if (slice_is(path, "/"))
        path = SLICE("/index.html");
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++)
        if (slice_is(path, files[i].path)) {
            *type = files[i].type;
            return files[i].content();
        }
    return SLICE_NULL;
}
