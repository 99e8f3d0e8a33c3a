/* import/relay_origin - the files at the far end of a relay, as an origin
 * (backend/formats/origin.h).
 *
 * Files are read ahead, the further the longer they have been read in order. A read that a cut
 * connection interrupts goes on where it was. Each origin keeps a reference to the relay.
 */
#pragma once

#include "backend/import/relay.h"

#define RELAY_DATASTORES "/vmfs/volumes/"

/* The folder of the file that the person has named. */
ImportOrigin *relay_origin_client(ImportRelay *relay);
/* /vmfs/volumes of an ESXi host. */
ImportOrigin *relay_origin_datastores(ImportRelay *relay);
