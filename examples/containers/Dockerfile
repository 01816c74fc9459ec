# Adds the static command to any Linux image. The build context is the unpacked release archive:
#
#     docker build --build-arg BASE=YOUR_IMAGE --file Dockerfile tenure-VERSION-TARGET
ARG BASE=scratch
FROM ${BASE}
COPY bin/tenure /usr/local/bin/tenure
