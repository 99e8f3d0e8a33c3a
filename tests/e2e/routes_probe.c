/* Prints each route of Proxmox's API: its verb, its path and its required parameters. */
#include "agent/proxmox/routes/route.h"

#include <stdio.h>

int main(void)
{
    size_t table = 0;
    for (const ProxmoxRoute *row = proxmox_route_iter_next(NULL, &table); row;
         row = proxmox_route_iter_next(row, &table)) {
        printf("%s %s", row->verb, row->path);
        for (const ProxmoxParameter *p = row->parameters; p && p->name; p++)
            if (p->required)
                printf(" %s", p->name);
        putchar('\n');
    }
    return fflush(stdout) != 0;
}
