// Schema ids in produced records: any key, value and header gives an id or none, and any batch gives bounded uses or an
// error. The input is a key, a value and a header, each with two bytes of length, and then a batch.

#include "fuzz.hpp"
#include "server/broker/schema_ids.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace moldau;  // NOLINT: this is all about it
  constexpr config::schema_validation both{.key = config::subject_strategy::topic_name,
                                           .value = config::subject_strategy::topic_name};
  constexpr std::size_t indexes_max = 3;
  fuzz::input input(data, size);
  const auto key = input.part();
  const auto value = input.part();
  const auto id = input.part();
  const auto records = input.rest();

  broker::schema_uses of_record(both, indexes_max);
  const header_view header{.key = "__value_schema_id", .value = bytes_view(id)};
  MOLDAU_ASSERT(
      of_record.add(0, {.key = bytes_view(key), .value = bytes_view(value), .headers = {&header, id.empty() ? 0U : 1U}})
          .has_value());
  MOLDAU_ASSERT(of_record.by_id().size() == 2);
  for (const auto& [used, indexes] : of_record.by_id()) {
    MOLDAU_ASSERT(used.guid_text().size() == (used.given == broker::schema_id::form::guid ? 36U : 0U));
  }

  const auto batch = wire::first_batch(records);
  if (!batch) return 0;
  constexpr std::size_t limit_bytes = std::size_t{1} << 20U;
  wire::codec_context codecs;
  broker::schema_uses of_batch(both, indexes_max);
  static_cast<void>(
      of_batch.add_batch(*batch, codecs, {.batch_bytes_max = limit_bytes, .record_bytes_max = limit_bytes}));
  MOLDAU_ASSERT(of_batch.by_id().size() <= broker::schema_uses::different_ids_max);
  for (const auto& [used, indexes] : of_batch.by_id()) MOLDAU_ASSERT(!indexes.empty() && indexes.size() <= indexes_max);
  return 0;
}
