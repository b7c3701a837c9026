#pragma once

#include <string>
#include <vector>

namespace moldau::connectors::datagen {

/// A built-in schema. Its name, fields and types are those that tutorials for Confluent's connector expect.
struct quickstart {
  std::string name;
  std::string key_field;
  std::string schema_text;
};

[[nodiscard]] const std::vector<quickstart>& quickstarts();

}  // namespace moldau::connectors::datagen
