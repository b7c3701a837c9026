#pragma once

namespace moldau::app {

/// Tells the libraries of the portable archive where their modules, the system's CA certificates and the time zones
/// are, through their environment variables. Variables that the user has set stay as they are. Does nothing in other
/// installations, whose libraries are the system's own. Call before any thread starts.
void set_archive_environment();

}  // namespace moldau::app
