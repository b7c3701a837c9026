#pragma once

#include <string>

#include "moldau/connect/value.hpp"

/// Prints values as Java does. This text ends up in users' topics, files and databases.
namespace moldau::values {

/// `Double.toString` and `Float.toString`: "1.5", "1.0E10", "NaN".
[[nodiscard]] std::string java_double(double number);
[[nodiscard]] std::string java_float(float number);

/// `BigDecimal.toString`: "12.50", "1E+3".
[[nodiscard]] std::string java_decimal(const connect::value& number);

/// `String.valueOf`: "Struct{a=1}", "{a=1, b=null}", "[x, y]", "null"; dates in UTC. Bytes are copied as they are,
/// where Java prints the array's address.
void append_java_text(std::string& to, const connect::value& from);
[[nodiscard]] std::string java_text(const connect::value& from);

}  // namespace moldau::values
