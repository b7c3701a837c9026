#pragma once

#include <string>

#include "common/sql/times.hpp"
#include "moldau/connect/value.hpp"

namespace moldau::connectors::sql {

/// Appends a value as PostgreSQL and MariaDB read it from a parameter: "12.50", "2024-02-29 12:30:15.250". Nothing for
/// null; bytes as they are. Timestamps are in the zone's local time.
void append_value_text(std::string& to, const connect::value& one, const time_zone& zone);

}  // namespace moldau::connectors::sql
