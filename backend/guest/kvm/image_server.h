#pragma once

#include "backend/storage/image_server.h"
