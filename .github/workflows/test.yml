# The quick tests, and the tests for a real SQL Server.
# This workflow has been checked with actionlint, but has never run.
name: Test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

env:
  # The same in every workflow. A test of xtask checks that.
  RUST_VERSION: 1.100.1

jobs:
  quick:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, macos-15, windows-2025]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    defaults:
      run:
        shell: bash
    steps:
      - name: Keep line endings and symbolic links on Windows
        run: |
          git config --global core.autocrlf false
          git config --global core.symlinks true
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install --no-self-update "$RUST_VERSION" && rustup default "$RUST_VERSION"
      - run: cargo xtask test

  # Elsewhere, SQL Server's statements run only against a stand-in.
  sqlserver:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    services:
      sqlserver:
        image: mcr.microsoft.com/mssql/server:2022-latest
        env:
          ACCEPT_EULA: "Y"
          MSSQL_PID: Developer
          # The server lives only for this job. The password needs no escape in a URL.
          MSSQL_SA_PASSWORD: Tenure-test-1
        ports:
          - 127.0.0.1:1433:1433
        options: >-
          --health-cmd "/opt/mssql-tools18/bin/sqlcmd -C -b -S localhost -U sa -P Tenure-test-1 -Q 'SELECT 1'"
          --health-interval 5s
          --health-timeout 10s
          --health-retries 30
    env:
      TENURE_SQLSERVER_URL: sqlserver://sa:Tenure-test-1@127.0.0.1:1433/tenure?trustServerCertificate=true
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install --no-self-update "$RUST_VERSION" && rustup default "$RUST_VERSION"
      - run: cargo xtask setup sqlserver
      - name: Create the database
        id: database
        env:
          CONTAINER: ${{ job.services.sqlserver.id }}
        run: >-
          docker exec "$CONTAINER" /opt/mssql-tools18/bin/sqlcmd
          -C -b -S localhost -U sa -P Tenure-test-1 -Q 'CREATE DATABASE tenure'
      - run: cargo xtask behaviour --store sqlserver
      # A failed suite does not hide the next.
      - if: ${{ !cancelled() && steps.database.outcome == 'success' }}
        run: cargo xtask behaviour --store sqlserver-applock
      - if: ${{ !cancelled() && steps.database.outcome == 'success' }}
        run: cargo test --locked -p tenure-sqlserver --test real_server -- --ignored
