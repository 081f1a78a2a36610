#include "net/http/page_css.h"
#include "base/include_file.h"

INCLUDE_FILE(page_css, "net/http/page.css")
