/* Logs in each way of the C library. With LOG_PERROR, the original's text is also on standard error. */
#include <errno.h>
#include <stdarg.h>
#include <syslog.h>

static void log_list(const char *format, ...)
{
    va_list list;

    va_start(list, format);
    vsyslog(LOG_ERR, format, list);
    va_end(list);
}

int main(void)
{
    openlog("name", LOG_PERROR, LOG_DAEMON);
    setlogmask(LOG_UPTO(LOG_INFO));
    syslog(LOG_DEBUG, "masked");
    errno = ENOENT;
    syslog(LOG_ERR, "%m: %d %s %.1f %d %d %d %Lg %d %*d\n", 1, "two", 3.5, 4, 5, 6, 7.5L, 8, 3, 9);
    syslog(LOG_ERR, "%g %g %g %g %g %g %g %g %g %d %g", 1., 2., 3., 4., 5., 6., 7., 8., 9., 10, 11.);
    log_list("%s %g", "list", 0.5);
    return 0;
}
