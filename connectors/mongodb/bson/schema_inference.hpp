#pragma once

#include <map>

#include "mongodb/bson/bson.hpp"

namespace moldau::connectors::mongodb {

enum class inference_style : std::uint8_t {
  /// `output.schema.infer.value`: fields are sorted by name, and an array of mixed types holds text.
  mongodb,
  /// ExtractNewDocumentState: fields keep their order, decimals are text, and an array of mixed types is an error.
  debezium,
};

struct inference_rules {
  inference_style style;
  /// `moldau.typed.values`: the schemas of a null and of a date in UTC say so, and no decimal becomes text for its
  /// style.
  bool keeps_types = false;
};

/// Derives a structure's schema from each document. Documents of one shape share one schema object, so that converters
/// can reuse their work. Its memory is bounded.
class schema_inference {
 public:
  explicit schema_inference(inference_style style, bool keeps_types = false) : rules_{style, keeps_types} {}

  /// Errors: `bad_data`.
  [[nodiscard]] result<schema> infer(const bson_view& document, std::string_view name);

 private:
  inference_rules rules_;
  std::map<std::string, schema> by_signature_;
  std::size_t signature_bytes_ = 0;
};

}  // namespace moldau::connectors::mongodb
