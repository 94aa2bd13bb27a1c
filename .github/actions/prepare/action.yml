name: Prepare the runner
description: Prepares a job that builds or tests in a privileged container, with the runner's /usr mounted at /runner/usr.

runs:
  using: composite
  steps:
    - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      shell: bash
    # A runner may have only 20 GB free, and brokers reject sends from 90 % usage. This step and the next change the
    # host, so they run only on machines that are discarded after the job.
    - name: Delete unused SDKs
      if: runner.environment == 'github-hosted'
      run: |
        cd /runner/usr
        rm -rf local/lib/android local/.ghcup local/julia* local/share/powershell share/dotnet share/swift lib/jvm lib/google-cloud-sdk
        df -h "$GITHUB_WORKSPACE" /tmp
      shell: bash
    # Ubuntu restricts the user namespaces of unprivileged processes, also in containers. The tests nest such namespaces.
    - name: Allow user namespaces
      if: runner.environment == 'github-hosted'
      run: |
        setting=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
        [ ! -e "$setting" ] || echo 0 >"$setting"
      shell: bash
    # With micromamba, tests/setup downloads Kubernetes and its other tools instead of compiling them.
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
