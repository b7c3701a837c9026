#pragma once

#include <memory>

#include "common/avro/avro_blocks.hpp"
#include "object_format.hpp"

namespace moldau::connectors::s3 {

struct avro_writer_options {
  avro_codec codec = avro_codec::none;
  /// `connect.meta.data`, `enhanced.avro.schema.support` and `scrub.invalid.names`, as AvroConverter has them.
  bool has_metadata = true;
  bool is_enhanced = true;
  bool scrubs_names = false;
  /// Every object accepts null, whatever its schema.
  bool holds_tombstones = false;
};

/// Avro's object container files, with AvroConverter's mapping of schemas.
[[nodiscard]] std::unique_ptr<object_format> make_avro_format(const avro_writer_options& options);

}  // namespace moldau::connectors::s3
