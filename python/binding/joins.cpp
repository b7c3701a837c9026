#include "moldau/streams/joins.hpp"

#include "python/binding/builder.hpp"

namespace moldau::python {
namespace {

using streams::join_kind;

streams::value_joiner joiner_of(const function_ptr& make) {
  return {.join = [make](const void* key, const void* left, const void* right,
                         streams::any_value& room) { return set_room(room, make->join(key, left, right)); },
          .make_room = make_room};
}

auto key_chooser_of(const function_ptr& choose) {
  return [choose](const streams::untyped_record& in, streams::any_value& room) {
    return set_room(room, choose->choose_key(in.key, in.value));
  };
}

streams::flow_position join_two_streams(const streams::flow_position& left, const streams::flow_position& right,
                                        const function_ptr& make, std::int64_t kind, std::int64_t before_ms,
                                        std::int64_t after_ms, std::int64_t grace_ms, const std::string& name,
                                        const std::string& store) {
  return streams::join_streams(left, right, joiner_of(make), static_cast<join_kind>(kind),
                               {.before_ms = before_ms, .after_ms = after_ms, .grace_ms = grace_ms},
                               {.step = name, .store = store});
}

streams::flow_position join_stream_with_table(const streams::flow_position& left, const streams::table_position& right,
                                              const function_ptr& make, std::int64_t kind,
                                              std::optional<std::int64_t> grace_ms, const std::string& name) {
  std::optional<streams::join_grace> grace;
  if (grace_ms) grace.emplace(std::chrono::milliseconds(*grace_ms));
  return streams::join_table(left, right, joiner_of(make), static_cast<join_kind>(kind), name, grace);
}

streams::flow_position join_stream_with_global(const streams::flow_position& left, const streams::table_position& right,
                                               const function_ptr& choose, const function_ptr& make, std::int64_t kind,
                                               const std::string& name) {
  return streams::join_global_table(left, right, key_chooser_of(choose), make_room, joiner_of(make),
                                    static_cast<join_kind>(kind), name);
}

/// With `choose` it is a foreign-key join.
streams::table_position join_two_tables(const streams::table_position& left, const streams::table_position& right,
                                        const std::optional<function_ptr>& choose, const function_ptr& make,
                                        std::int64_t kind, const codec_ptr& values,
                                        const streams::store_options& options) {
  if (!choose) return streams::join_tables(left, right, joiner_of(make), static_cast<join_kind>(kind), values, options);
  return streams::join_by_foreign_key(left, right,
                                      {.choose = key_chooser_of(*choose),
                                       .how = joiner_of(make),
                                       .kind = static_cast<join_kind>(kind),
                                       .value = values},
                                      options);
}

}  // namespace

void bind_joins(module_functions& to) {
  to.add<join_two_streams>("join_streams");
  to.add<join_stream_with_table>("join_table");
  to.add<join_stream_with_global>("join_global_table");
  to.add<join_two_tables>("join_tables");
}

}  // namespace moldau::python
