# What `cmake --install` puts in place, and the Debian package that `./dev package` makes of it.
include(GNUInstallDirs)
set(CMAKE_SKIP_INSTALL_ALL_DEPENDENCY ON)  # the program alone is installed

install(TARGETS kvorum)
install(FILES packaging/kvorum.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES packaging/kvorum.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions
        RENAME kvorum)
install(FILES docs/cluster.example.toml README.md CHANGELOG.md LICENSE
        DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(FILES packaging/kvorum.service packaging/kvorum-backup.service packaging/kvorum-backup.timer
        DESTINATION lib/systemd/system)

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_PACKAGE_VENDOR "kvorum")
set(CPACK_PACKAGE_CONTACT "kvorum maintainers <maintainers@kvorum.invalid>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY
    "replicated key-value store for Redis clients, whose consistency is a dial")
set(CPACK_PACKAGE_DESCRIPTION
    "Redis clients connect to any node; each request may say what it must be guaranteed.\n\
An acknowledged write survives the death of any one of three nodes.")
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION database)
set(CPACK_DEBIAN_PACKAGE_DEPENDS adduser)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_SUGGESTS redis-tools)
set(scripts postinst prerm postrm)
list(TRANSFORM scripts PREPEND ${CMAKE_SOURCE_DIR}/packaging/)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${scripts})
include(CPack)
