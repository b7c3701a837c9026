#pragma once

#include <optional>
#include <string>

#include "sql/views/runner/stored_view.hpp"

/// A restore and a mirror keep a topic's offsets, but give it a new id.
namespace moldau::views {

/// If the input's topic has been replaced by a copy: the offsets up to which that copy has the same records.
[[nodiscard]] result<std::optional<positions>> find_copied_ends(client::admin& admin, const input_topic& input);

/// Gives the view the ids of its topics' copies, and returns whether there was one. An input whose copy lacks records
/// that the view has read keeps its old id, because other records will get their offsets.
[[nodiscard]] result<bool> adopt_copied_topics(client::admin& admin, const std::string& view, stored_view& stored);

}  // namespace moldau::views
