/* Fails unless nftw shows the times that lstat shows, also after a nested walk. */
#define _XOPEN_SOURCE 700
#include <ftw.h>

static int count;

static int compare(const char *path, const struct stat *seen, int kind, struct FTW *place)
{
    struct stat status;

    count++;
    return lstat(path, &status) != 0 || status.st_mtime != seen->st_mtime;
}

static int nest(const char *path, const struct stat *seen, int kind, struct FTW *place)
{
    return compare(path, seen, kind, place) || nftw(path, compare, 4, FTW_PHYS);
}

/* The directory has one file, so the outer walk makes two visits, and the inner ones three. */
int main(int argc, char **argv)
{
    return nftw(argv[1], nest, 4, FTW_PHYS) != 0 || count != 5;
}
