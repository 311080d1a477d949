// A description of the command line, from which help, completion and suggestions are generated.
#pragma once

#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace kvorum::app {

struct Argument {
  std::vector<std::string> flags;  // {"-p", "--port"}; empty for a positional argument
  std::string value;               // "PORT"; empty for a switch
  std::vector<std::string> choices;
  std::string description;
  std::string default_value;
  std::string section;  // of the help
  bool required = false;
  bool repeats = false;
  bool value_is_optional = false;

  bool positional() const { return flags.empty(); }
  bool takes_path() const;
};

struct CommandInfo {
  std::string name;  // "start"
  std::string path;  // "kvorum cluster start"
  std::string summary;
  std::string notes;
  std::vector<Argument> arguments;  // without hidden ones
  std::vector<CommandInfo> subcommands;
  bool needs_subcommand = false;
};

CommandInfo describe_command(const CLI::App& app);

}  // namespace kvorum::app
