// Annotated Avro schemas of the Datagen connector.

#include <string_view>

#include "connectors/datagen/generator.hpp"
#include "core/base/assert.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t size) {
  auto generator = moldau::connectors::datagen::record_generator::make({reinterpret_cast<const char*>(bytes), size});
  for (std::uint64_t seed = 0; generator && seed < 2; ++seed) {
    const auto made = generator->next(seed);
    MOLDAU_ASSERT(!made || made->items().size() == generator->shape().field_count());
  }
  return 0;
}
