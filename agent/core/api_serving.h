/* core/api_serving - how the agent knows whether gantry-api serves, and where.
 *
 * Once it listens, the server writes its URL and its certificate's fingerprint into the file
 * API_SERVING of its directory, one a line, and holds a lock on that file until it ends. So the
 * answer is right after a crash, with any port, and while another program has port 8006.
 */
#pragma once

#define API_DIRECTORY "/var/lib/gantry-api"
#define API_SERVING   "serving"
