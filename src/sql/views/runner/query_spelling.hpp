#pragma once

#include "sql/views/runner/definition.hpp"

namespace moldau::views {

/// Whether `query` is the stored one, apart from white space, comments, an optional `AS`, and the case of words whose
/// case has no effect. It reads no records, so the answer doesn't depend on the inputs' contents.
[[nodiscard]] result<bool> is_same_query(client::admin& admin, const definition& stored, const view_query& query);

}  // namespace moldau::views
