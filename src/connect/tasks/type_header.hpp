#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "moldau/connect/transform.hpp"

/// A source that writes plain JSON names its types in a header, so that a sink gets the same rows as with schemas:
/// `{"name":"orders","key":{"id":"int32"},"value":{"id":"int32","day":"date"}}`. records/json_types.hpp has their
/// notation. In a change event, "before" is null, because it has the type of "after".
namespace moldau::connect {

inline constexpr std::string_view type_header_name = "moldau.types";

/// For one thread at a time.
class type_header_writer {
 public:
  /// Either schema may be none. Empty if neither is a structure. The text lives until the next call.
  [[nodiscard]] std::string_view describe(const schema& key, const schema& content, bool has_iso_times);

 private:
  struct described_pair {
    /// The handles keep the addresses from being used for other schemas.
    schema key;
    schema content;
    std::string text;
  };

  std::map<std::pair<const abi::schema*, const abi::schema*>, described_pair> known_;
};

/// For one thread at a time.
class type_header_reader {
 public:
  /// Gives parsed JSON the header's types. A part that has a schema or doesn't fit them stays as it is, because
  /// programs pass headers on to the records that they derive.
  void apply(std::string_view header, typed_value& key, typed_value& content);

 private:
  struct type_pair {
    schema key = {};
    schema content = {};
  };

  /// Sinks recognise a schema by its address, so equal headers must give the same object.
  std::map<std::string, type_pair, std::less<>> known_;
};

}  // namespace moldau::connect
