# What `cmake --install` puts in place, and the Debian package that `./dev package` makes of it.
include(GNUInstallDirs)
set(CMAKE_SKIP_INSTALL_ALL_DEPENDENCY ON)  # the program alone is installed

# Debian policy wants manual pages and changelogs compressed, without a timestamp.
function(install_compressed source destination name)
  set(compressed ${CMAKE_BINARY_DIR}/${name})
  install(CODE "execute_process(COMMAND gzip -9n INPUT_FILE \"${CMAKE_SOURCE_DIR}/${source}\"
                OUTPUT_FILE \"${compressed}\" COMMAND_ERROR_IS_FATAL ANY)")
  install(FILES ${compressed} DESTINATION ${destination})
endfunction()

function(install_completion shell destination name)
  set(script ${CMAKE_BINARY_DIR}/completion.${shell})
  install(CODE "execute_process(COMMAND \"$<TARGET_FILE:kvorum>\" completion ${shell}
                OUTPUT_FILE \"${script}\" COMMAND_ERROR_IS_FATAL ANY)")
  install(FILES ${script} DESTINATION ${destination} RENAME ${name})
endfunction()

install(TARGETS kvorum)

# The compiler's C++ library (cmake/kvorum.cmake).
install(CODE "execute_process(COMMAND \"${CMAKE_STRIP}\" --strip-unneeded \"${cxx_library}\"
              -o \"${CMAKE_BINARY_DIR}/libstdc++.installed\" COMMAND_ERROR_IS_FATAL ANY)")
install(FILES ${CMAKE_BINARY_DIR}/libstdc++.installed DESTINATION lib/kvorum RENAME libstdc++.so.6)
set_target_properties(kvorum kvorum_partial PROPERTIES INSTALL_RPATH $ORIGIN/../lib/kvorum
                      BUILD_WITH_INSTALL_RPATH ON)

install_compressed(packaging/kvorum.1 ${CMAKE_INSTALL_MANDIR}/man1 kvorum.1.gz)
install_completion(bash ${CMAKE_INSTALL_DATADIR}/bash-completion/completions kvorum)
install_completion(zsh ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions _kvorum)
install(FILES docs/cluster.example.toml README.md CHANGELOG.md LICENSE
        DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(FILES LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR} RENAME copyright)
install_compressed(CHANGELOG.md ${CMAKE_INSTALL_DOCDIR} changelog.gz)
# Laid out as in the repository, so that the links between them work.
install(DIRECTORY docs scenarios DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(DIRECTORY examples DESTINATION ${CMAKE_INSTALL_DOCDIR}
        USE_SOURCE_PERMISSIONS PATTERN __pycache__ EXCLUDE PATTERN node_modules EXCLUDE)
install(FILES packaging/prometheus-alerts.yml packaging/grafana-dashboard.json
        DESTINATION ${CMAKE_INSTALL_DATADIR}/kvorum)
install(PROGRAMS packaging/daily-backup packaging/run-backup DESTINATION lib/kvorum)
install(FILES packaging/kvorum.service packaging/kvorum-backup.service packaging/kvorum-backup.timer
              packaging/kvorum-history.service
        DESTINATION lib/systemd/system)

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_PACKAGE_VENDOR "kvorum")
set(CPACK_PACKAGE_CONTACT "kvorum maintainers <maintainers@kvorum.invalid>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY
    "replicated key-value store for Redis clients, with tunable consistency")
set(CPACK_PACKAGE_DESCRIPTION
    "Redis clients connect to any node; each request can choose its consistency level.\n\
An acknowledged write survives the failure of any one of three nodes.")
# The program is stripped, and its symbols go into kvorum-dbgsym_*.ddeb, for crash reports.
set(CPACK_DEBIAN_DEBUGINFO_PACKAGE ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION database)
set(CPACK_DEBIAN_PACKAGE_DEPENDS "adduser, init-system-helpers")
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_SUGGESTS redis-tools)
set(scripts preinst postinst prerm postrm)
list(TRANSFORM scripts PREPEND ${CMAKE_SOURCE_DIR}/packaging/)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${scripts})
include(CPack)
