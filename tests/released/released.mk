.PHONY: add-release

add-release: ## keep what the release COMMIT writes and accepts in tests/released
	tests/released/add.sh "$(COMMIT)"
