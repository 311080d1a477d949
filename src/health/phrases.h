// Parts of the sentences in which a status is reported.
#pragma once

#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"

namespace kvorum::status {

// "node 1", "nodes 1, 2 and 3"
std::string name_nodes(const std::vector<NodeId>& nodes);
// "node 1 is", "nodes 1 and 2 are"
std::string nodes_with_verb(const std::vector<NodeId>& nodes, ByteView singular, ByteView plural);
// "keyspace 'a'", "keyspaces 'a', 'b', 'c' and 13 more"
std::string name_all(ByteView noun, const std::vector<std::string>& names);
// With a capital letter and a period.
std::string sentence(std::string text);
// Adds a sentence to a paragraph. Either may be empty.
void append_sentence(std::string& paragraph, ByteView text);
// "a; b; c; d; and 3 more"
std::string join_clauses(std::vector<std::string> clauses);

}  // namespace kvorum::status
