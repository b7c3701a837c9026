#pragma once

#include "admin/operations/json.hpp"

namespace moldau::console {

using operations::exact;
using operations::json;
using operations::json_text;
using operations::member;
using operations::or_null;
using operations::text_member;

}  // namespace moldau::console
