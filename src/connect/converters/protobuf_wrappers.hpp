#pragma once

#include "moldau/connect/value.hpp"

namespace moldau::connect {

/// Replaces Protobuf's wrapper messages, such as `StringValue`, with their values. For one thread at a time.
class wrapper_opener {
 public:
  void apply(typed_value& content);

 private:
  /// The last schema, and its counterpart. They are one object if it has no wrapper.
  schema given_;
  schema opened_;
};

}  // namespace moldau::connect
