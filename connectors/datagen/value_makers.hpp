#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "core/schema/avro_types.hpp"
#include "moldau/core/result.hpp"
#include "random.hpp"

namespace moldau::connectors::datagen {

/// A record in Avro's binary encoding, while it is generated.
struct record_draft {
  random_source random;
  std::string bytes = {};
  /// Bounds the work and the size: nested lengths multiply.
  std::size_t steps_left = 4'000'000;
};

/// Appends one random value. It keeps the positions of its iterations.
using value_maker = std::function<result<void>(record_draft&)>;

/// Iterations begin at `first_position`. `warnings` gets the annotations that have no effect.
/// Errors: `invalid_argument`, with the field's name.
[[nodiscard]] result<value_maker> compile_maker(const schema::avro::type& root, std::uint64_t first_position,
                                                std::vector<std::string>& warnings);

}  // namespace moldau::connectors::datagen
