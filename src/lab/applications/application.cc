#include "lab/applications/application.h"

namespace kvorum::lab {

const Application* find_application(std::string_view name) {
  for (const auto* application : {&kBankApplication, &kCartApplication, &kCounterApplication,
                                  &kLimiterApplication, &kLockApplication, &kPostApplication}) {
    if (application->name == name) {
      return application;
    }
  }
  return nullptr;
}

const Application* application_of(const Scenario& scenario) {
  return scenario.load ? scenario.load->application : nullptr;
}

}  // namespace kvorum::lab
